"""ICMP packets and the ping agent's parameters, without a network."""

import pytest

from ipc.system.icmp_echo import checksum
from ocf import ping
from ocf.agent import Exit
from tests.unit.ocf.call import call


def test_checksum_of_a_complete_packet_is_zero() -> None:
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
def test_invalid_ping_parameters_are_reported(name: str, value: str) -> None:
    said = call(ping.AGENT, "validate-all", {"host_list": "192.0.2.1", name: value})
    assert said.code == Exit.NOT_CONFIGURED
    assert f"parameter {name}" in said.errors


@pytest.mark.parametrize("value", ["2", "500ms", "1.5s", "1min", "0"])
def test_durations_have_a_unit_or_are_seconds(value: str) -> None:
    assert call(ping.AGENT, "validate-all", {"host_list": "192.0.2.1", "timeout": value, "dampen": value}).code == 0
