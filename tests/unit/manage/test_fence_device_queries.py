"""Interpretation of fence devices' responses."""

import pytest

from manage.configuration.editing.working_copy import WorkingCopy
from manage.fencing.devices.fence_device_checks import FencingTest, slow_device_warnings
from stonith.messages import DeviceAnswer
from tests.unit.crmd.stack import DEVICE, cib, option


@pytest.mark.parametrize(
    ("took_ms", "given", "remedies"),
    [(14_300, "", ["pcmk_reboot_timeout 143s'"]), (14_300, "143s", []), (11_000, "", [])],
)
def test_slow_device_is_reported_with_a_sufficient_timeout(took_ms, given, remedies):
    own = f'<nvpair id="t" name="pcmk_reboot_timeout" value="{given}"/>' * bool(given)
    text = cib(stonith=True).replace("</instance_attributes>", f"{own}</instance_attributes>")
    answer = DeviceAnswer(device=DEVICE, target="n2", ok=True, text="on", took_ms=took_ms)
    said = slow_device_warnings(
        FencingTest({"n1": (answer,)}, {}, [], [], []), WorkingCopy.from_bytes(text.encode()).document
    )
    assert [sentence.partition(f"'crm resource param {DEVICE} set ")[2] for sentence in said] == remedies


def test_slow_reboot_is_irrelevant_with_the_older_name_of_fencing_action():
    document = WorkingCopy.from_bytes(cib(stonith=True, options=option("stonith-action", "off")).encode()).document
    answer = DeviceAnswer(device=DEVICE, target="n2", ok=True, text="on", took_ms=14_300)
    assert not list(slow_device_warnings(FencingTest({"n1": (answer,)}, {}, [], [], []), document))
