"""Test the fencer with Debian's fence agents. Agents that need hardware only supply their meta-data."""

from __future__ import annotations

import random
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from ipc.time_units import Milliseconds, WallSeconds
from lrmd.messages import AgentName, Operation
from manage.resources.agents.agent_process import run_agent_locally
from stonith.agent_metadata import parse_metadata
from stonith.device import Device, TopologyLevel
from stonith.events import (
    AgentRan,
    DevicesChanged,
    FencerEffect,
    FenceRequested,
    FencerMembers,
    FencingDone,
    RunAgent,
)
from stonith.fencer import Fencer

pytestmark = [pytest.mark.lab, pytest.mark.skipif(not shutil.which("fence_dummy"), reason="fence-agents is missing")]

FABRIC = ("fence_brocade", "fence_cisco_mds", "fence_ifmib", "fence_mpath", "fence_sanbox2", "fence_scsi")
WALL = WallSeconds(1_700_000_000)
NOW = Milliseconds(1000)


def ask(device: str, agent: str, action: str, timeout_ms: int, parameters: dict[str, str]) -> tuple[int, str]:
    """Run an agent as the executor runs it."""
    done = run_agent_locally(Operation(device, AgentName("stonith", "", agent), action, 0, timeout_ms, parameters))
    return done.code, done.output.decode()


def fence(
    devices: tuple[Device, ...], levels: tuple[TopologyLevel, ...] = (), only_ask: bool = False
) -> tuple[list[str], bool]:
    """Have node2 rebooted; what was done, and whether it counts as fenced. `only_ask`: agents do not act, and say 0."""
    fencer, steps, done = Fencer("node1", random.Random(1)), [], []
    waiting: list[FencerEffect] = [
        *fencer.handle(FencerMembers(("node1",)), NOW),
        *fencer.handle(DevicesChanged(devices, levels), NOW),
        *fencer.handle(FenceRequested(1, "node2", "reboot", 60_000, "test", WALL), NOW),
    ]
    while waiting:
        effect = waiting.pop(0)
        if isinstance(effect, FencingDone):
            done.append(effect.ok)
        if not isinstance(effect, RunAgent):
            continue
        acts = effect.action not in ("metadata", "list", "status")
        steps += [f"{effect.action} {effect.device}"] if acts else []
        code, output = 0, ""
        if not (acts and only_ask):
            code, output = ask(effect.device, effect.agent, effect.action, effect.timeout_ms, effect.parameters)
        waiting += fencer.handle(AgentRan(effect.run, code, output, "", WALL), NOW)
    (ok,) = done
    return steps, ok


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[str]:
    """A loop device that sbd has written to, with a slot for node2; a message takes two seconds."""
    if not shutil.which("sbd"):
        pytest.skip("sbd is missing")
    file = tmp_path / "disk"
    with file.open("wb") as made:
        made.truncate(4 << 20)
    attached = subprocess.run(["losetup", "-f", "--show", file], capture_output=True, text=True, check=False)
    if attached.returncode:
        pytest.skip(f"there are no loop devices: {attached.stderr.strip()}")
    name = attached.stdout.strip()
    try:
        for words in (["-1", "1", "-4", "2", "create"], ["allocate", "node2"]):
            subprocess.run(["sbd", "-d", name, *words], capture_output=True, check=True)
        yield name
    finally:
        subprocess.run(["losetup", "-d", name], check=True)


def test_fence_sbd_writes_a_reset_message_to_the_disk(disk: str) -> None:
    steps, ok = fence((Device("sbd", "fence_sbd", {"devices": disk, "power_timeout": "5"}),))
    assert (steps, ok) == (["reboot sbd"], True), "found by the names on the disk"
    slots = subprocess.run(["sbd", "-d", disk, "list"], capture_output=True, text=True, check=True).stdout
    assert slots.split()[:3] == ["0", "node2", "reset"]


@pytest.mark.long(seconds=35, watches=("stonith/fencing_attempt.py", "stonith/device_registry.py"))
def test_sbd_msgwait_may_exceed_the_agents_default_timeout(disk: str) -> None:
    for words in (["-1", "16", "-4", "32", "create"], ["allocate", "node2"]):
        subprocess.run(["sbd", "-d", disk, *words], capture_output=True, check=True)
    assert fence((Device("sbd", "fence_sbd", {"devices": disk}),)) == (["reboot sbd"], True)


@pytest.mark.parametrize("agent", FABRIC)
def test_reboot_with_a_fabric_agent_never_unfences_the_node(agent: str) -> None:
    """Only what they declare is asked of these: they need switches and disks."""
    if not shutil.which(agent):
        pytest.skip(f"{agent} is missing")
    declared = parse_metadata(ask("x", agent, "metadata", 20_000, {})[1])
    assert declared.on_is_unfencing
    device = Device("san", agent, {"pcmk_host_list": "node2"})
    power = Device("power", "fence_apc", {"pcmk_host_list": "node2"})
    assert fence((device,), only_ask=True) == (["off san"], True)
    both = (TopologyLevel("node2", 1, ("san", "power")),)
    assert fence((device, power), both, only_ask=True) == (["off san", "off power", "on power"], True)


@pytest.mark.parametrize(("action", "ends"), [("", "on"), ("off", "off")])
def test_two_power_supplies_are_off_at_the_same_time_and_end_as_configured(
    action: str, ends: str, tmp_path: Path
) -> None:
    devices = []
    for name in ("a", "b"):
        (tmp_path / name).write_text("on")
        parameters = {"type": "file", "status_file": str(tmp_path / name), "pcmk_host_list": "node2"}
        devices.append(Device(name, "fence_dummy", parameters | ({"pcmk_reboot_action": action} if action else {})))
    steps, ok = fence(tuple(devices), (TopologyLevel("NODE2", 1, ("a", "b")),))
    assert steps[:2] == ["off a", "off b"]
    assert ok
    assert [(tmp_path / name).read_text() for name in ("a", "b")] == [ends, ends]
