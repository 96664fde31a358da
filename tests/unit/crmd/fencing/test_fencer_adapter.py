"""Selection of the configured fence devices that the fencer may use."""

from __future__ import annotations

from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of

DEVICES = b"""<cib><configuration><resources>
<primitive id="a" class="stonith" type="fence_a"/>
<primitive id="b" class="stonith" type="fence_b"><meta_attributes id="m">
<nvpair id="r" name="target-role" value="Stopped"/></meta_attributes></primitive>
</resources></configuration><status/></cib>"""


def test_stopped_device_is_not_used() -> None:
    devices = devices_of(Document.from_bytes(DEVICES), concurrent=True).devices
    assert [device.id for device in devices] == ["a"]
