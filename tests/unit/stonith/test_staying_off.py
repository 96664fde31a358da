"""Fencing never switches a device back on if it must stay off.

Otherwise the target would regain access to its disks while its services start elsewhere. The agent metadata in these
tests matches Debian's fence-agents.
"""

from __future__ import annotations

import pytest

from stonith.agent_metadata import ASSUMED, FenceAgentMetadata, parse_metadata
from stonith.device import Device, TopologyLevel
from stonith.fencing_plan import alternatives

FABRIC = '<action name="on" automatic="1"/><action name="off" /><action name="status" /><action name="list" />'
SCSI = '<action name="on" on_target="1" automatic="1"/><action name="off" /><action name="status" />'
OLD_SCSI = '<action name="on" on_target="1" required="1"/><action name="off" /><action name="reboot" />'
POWER = '<action name="on" automatic="0"/><action name="off" /><action name="reboot" /><action name="list" />'
KDUMP = '<action name="off" /><action name="monitor" />'


def described(actions: str) -> FenceAgentMetadata:
    return parse_metadata(f"<resource-agent><actions>{actions}</actions></resource-agent>")


def reboot(*devices: tuple[str, FenceAgentMetadata, dict[str, str]]) -> str:
    """The steps of a reboot by one level of these devices."""
    found = [Device(name, f"fence_{name}", parameters) for name, _, parameters in devices]
    known = {f"fence_{name}": metadata for name, metadata, _ in devices}
    (way,) = alternatives("reboot", found, [TopologyLevel("n2", 1, tuple(each.id for each in found))], known)
    return " ".join(f"{step.action}:{step.device.id}" for step in way)


@pytest.mark.parametrize("actions", [FABRIC, SCSI, KDUMP], ids=["fabric", "scsi", "kdump"])
def test_a_device_without_reboot_is_only_switched_off(actions: str) -> None:
    assert reboot(("a", described(actions), {})) == "off:a"
    assert reboot(("a", described(actions), {}), ("b", described(POWER), {})) == "off:a off:b on:b"


def test_unfencing_action_is_not_used_for_fencing_even_if_the_agent_can_reboot() -> None:
    assert reboot(("a", described(OLD_SCSI), {}), ("b", described(POWER), {})) == "off:a off:b on:b"


@pytest.mark.parametrize("word", ["off", "Off", "poweroff"])
def test_reboot_that_is_configured_as_off_stays_off_in_a_level_too(word: str) -> None:
    stays = {"pcmk_reboot_action": word}
    assert reboot(("a", described(POWER), stays), ("b", described(POWER), stays)) == "off:a off:b"
    assert reboot(("a", described(POWER), stays), ("b", described(POWER), {})) == "off:a off:b on:b"


def test_a_custom_reboot_still_ends_with_on_in_a_level() -> None:
    cycles = {"pcmk_reboot_action": "cycle"}
    assert reboot(("a", described(POWER), cycles), ("b", described(POWER), cycles)) == "off:a off:b on:a on:b"


def test_device_with_an_unknown_agent_stays_off() -> None:
    """Its `on` may be unfencing."""
    assert reboot(("a", ASSUMED, {}), ("b", ASSUMED, {})) == "off:a off:b"


@pytest.mark.parametrize(
    ("flag", "expected"), [('automatic="0"', False), ('automatic="true"', True), ('required="yes"', True), ("", False),
                           ('automatic="perhaps"', True)]
)  # fmt: skip
def test_flags_of_the_on_action_are_parsed(flag: str, expected: bool) -> None:
    assert described(f'<action name="on" {flag}/><action name="off"/>').on_is_unfencing is expected


def test_on_target_action_is_not_part_of_a_reboot() -> None:
    on_target = described(POWER.replace('automatic="0"', 'on_target="1"'))
    assert reboot(("a", on_target, {}), ("b", described(POWER), {})) == "off:a off:b on:b"


def test_device_that_provides_unfencing_stays_off_whatever_its_agent_declares() -> None:
    devices = [Device(name, "fence_port", {}, provides="unfencing") for name in "ab"]
    (steps,) = alternatives("reboot", devices, [TopologyLevel("n2", 1, ("a", "b"))], {"fence_port": described(POWER)})
    assert [step.action for step in steps] == ["off", "off"]
