"""For every installed fence agent, the planned fencing steps match the agent's meta-data."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

import pytest

from manage.resources.agents.metadata import agent_types, run_fence_agent
from stonith.agent_metadata import MetadataError
from stonith.device import Device, FenceAction, TopologyLevel
from stonith.device_registry import DeviceRegistry
from stonith.events import DevicesChanged

pytestmark = pytest.mark.lab

NO_AGENTS = {
    "fence_ack_manual": "a command for people",
    "fence_legacy": "runs plugins, which need no help here",
    "fence_watchdog": "stands for the nodes' own watchdogs",
}
TAKES_MORE_THAN_POWER = frozenset(
    f"fence_{name}" for name in ("brocade", "cisco_mds", "compute", "ifmib", "mpath", "sanbox2", "scsi")
)
"""Their `on` gives a node its ports, disks or work back, which is no part of fencing it."""
PLANS = dict.fromkeys(TAKES_MORE_THAN_POWER | {"fence_kdump"}, "off a")
"""What a reset of a node is with these alone; with all others it is `reboot`."""
WITH_POWER = {
    **dict.fromkeys(TAKES_MORE_THAN_POWER | {"fence_kdump"}, "off a, off power, on power"),
    # It has no `off`: the agent will refuse, and the level fails, since a reset of one supply proves nothing.
    "fence_rcd_serial": "off a, off power, on power",
}
"""What it is where a power switch has to agree."""
NAMELESS = ("fence_dummy", "fence_heuristics_ping", "fence_kdump", "fence_rcd_serial")
"""Agents that take no name of what is switched."""


@pytest.fixture(scope="module")
def described() -> dict[str, str]:
    """What each agent says of itself."""
    kinds = [kind for kind in agent_types("stonith") if kind.startswith("fence_") and kind not in NO_AGENTS]
    if len(kinds) < 10:
        pytest.skip("fence-agents is missing")
    with ThreadPoolExecutor(4) as pool:
        return dict(zip(kinds, pool.map(lambda kind: run_fence_agent(kind, "metadata", {}).out, kinds), strict=True))


def plan(registry: DeviceRegistry, action: FenceAction, usable: list[Device], *, up: bool = False) -> str:
    """The steps of the first way."""
    ways = registry.alternatives("node2", action, usable, on_target=False, is_up=up)
    return ", ".join(f"{step.action} {step.device.id}" for step in ways[0]) if ways else ""


def test_fencing_plans_match_each_agents_metadata(described: dict[str, str]) -> None:
    problems: list[str] = []
    for kind, text in described.items():
        device, power = Device("a", kind, {}), Device("power", "fence_apc", {})
        alone, both = DeviceRegistry(), DeviceRegistry()
        alone.configure(DevicesChanged((device,)))
        both.configure(DevicesChanged((device, power), (TopologyLevel("node2", 1, ("a", "power")),)))
        try:
            for registry in (alone, both):
                registry.store_metadata(device, 0, text)
                registry.store_metadata(power, 0, described["fence_apc"])
        except MetadataError as error:
            problems.append(f"{kind}: {error}")
            continue
        given = alone.parameters(device, "reboot", "node2")
        found = {
            "reset": plan(alone, "reboot", [device]),
            "off": plan(alone, "off", [device]),
            "with power": plan(both, "reboot", [device, power]),
            "names": sorted(given),
            "check": alone.check(device),
        }
        actions = {each.get("name"): each for each in ElementTree.fromstring(text).iter("action")}
        expected = {
            "reset": PLANS.get(kind, "off a, on a" if kind.startswith("fence_ipmilan") else "reboot a"),
            "off": "off a",
            "with power": WITH_POWER.get(kind, "off a, off power, on a, on power"),
            "names": ["nodename"] if kind in NAMELESS else ["nodename", "plug"],
            "check": "dynamic-list" if "list" in actions else "status" if "status" in actions else "none",
        }
        problems += [
            f"{kind}: {name} is {found[name]}, expected {expected[name]}"
            for name in expected
            if found[name] != expected[name]
        ]
    assert problems == []


def test_unfencing_runs_from_another_node_unless_the_agent_requires_the_target(
    described: dict[str, str],
) -> None:
    for kind in TAKES_MORE_THAN_POWER & set(described):
        device, registry = Device("a", kind, {}), DeviceRegistry()
        registry.configure(DevicesChanged((device,)))
        registry.store_metadata(device, 0, described[kind])
        elsewhere = plan(registry, "on", [device], up=True)
        assert elsewhere == ("" if kind in ("fence_scsi", "fence_mpath") else "on a"), kind
