"""Echo requests, as far as no network is needed."""

import pytest

from ipc.system.icmp_echo import checksum
from ocf import ping
from ocf.agent import Exit
from tests.unit.ocf.call import call


def test_a_packet_with_its_checksum_sums_up_to_nothing() -> None:
    blank = bytes.fromhex("0800000012340001") + b"payload!"
    summed = blank[:2] + checksum(blank).to_bytes(2, "big") + blank[4:]
    assert checksum(summed) == 0


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("host_list", " "),
        ("timeout", "soon"),
        ("timeout", "-1s"),
        ("interval", "nan"),
        ("dampen", "5 parsecs"),
        ("attempts", "0"),
        ("attempts", "1000000"),
        ("name", "two words"),
        ("name", "--delete"),
        ("multiplier", "many"),
        ("failure_score", "low"),
    ],
)
def test_what_ping_can_not_work_with_is_refused_by_its_name(name: str, value: str) -> None:
    said = call(ping.AGENT, "validate-all", {"host_list": "192.0.2.1", name: value})
    assert said.code == Exit.NOT_CONFIGURED
    assert f"parameter {name}" in said.errors


@pytest.mark.parametrize("value", ["2", "500ms", "1.5s", "1min", "0"])
def test_durations_have_a_unit_or_are_seconds(value: str) -> None:
    assert call(ping.AGENT, "validate-all", {"host_list": "192.0.2.1", "timeout": value, "dampen": value}).code == 0
