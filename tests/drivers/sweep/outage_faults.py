"""The faults whose duration the plan `durations` varies. Each ends by itself."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial

from lab.simulator.infrastructure import Infrastructure
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.sbd_disk import DISK
from lrmd.events import TargetLost
from tests.drivers.sweep.setups import APP

PAUSE_BETWEEN_MS = 3000
"""The time between the two occurrences of a repeated fault."""
_BMC_OFFSET_MS = 2000
_PORT_OFFSET_MS = 700


@dataclass(frozen=True)
class Outage:
    """A kind of fault, and the guarantees that apply to it."""

    script: Callable[[Infrastructure, str], Iterator[None]]
    """Begins the fault on a node, yields while the fault lasts, and then ends it."""
    on_passive: bool = False
    times: int = 1
    hides_bmcs: bool = False
    """Whether no node reaches a BMC before the cluster's links are back."""
    breaks_service: bool = False
    """Whether the service itself fails. It may then be stopped however short the fault is, but no node may be reset."""
    losses: int = 1
    """How often each occurrence of the fault can separate the nodes. Each loss justifies one reset."""
    cuts_power: bool = False
    must_fence: bool = False
    """Whether a node must have been fenced, and the service must run, before the fault ends."""
    spares_active: bool = False
    """Whether the active node of a pair without an arbiter must survive."""
    latest_s: int = 70
    """The largest number of seconds that the plan `races` tries."""


def run_for(cluster: Infrastructure, duration_ms: int) -> None:
    """Advance the simulation by the given time."""
    cluster.world.run(cluster.world.now + duration_ms)


def _cut(cluster: Infrastructure, *groups: list[tuple[str, str]], apart_ms: int = 0) -> Iterator[None]:
    """Cut groups of paths together, and restore them in turn. A path returns with the last group that contains it."""
    for way in dict.fromkeys(way for group in groups for way in group):
        cluster.network.cut(*way)
    yield
    for number, group in enumerate(groups):
        run_for(cluster, apart_ms if number else 0)
        cluster.network.restore_paths(set(group).difference(*groups[number + 1 :]))


def _port(cluster: Infrastructure, *nodes: str) -> list[tuple[str, str]]:
    return cluster.paths(*nodes) + cluster.power.paths(*nodes)


def _switch(cluster: Infrastructure, _node: str) -> Iterator[None]:
    return _cut(cluster, _port(cluster, *cluster.all_machines))


def _split(cluster: Infrastructure, _node: str) -> Iterator[None]:
    return _cut(cluster, cluster.paths(*cluster.all_machines))


def _bmcs_apart(cluster: Infrastructure, _node: str, *, early: bool, apart_ms: int = _BMC_OFFSET_MS) -> Iterator[None]:
    links = cluster.paths(*cluster.all_machines)
    bmcs = cluster.power.paths(*cluster.all_machines)
    return _cut(cluster, *((bmcs, links) if early else (links, bmcs)), apart_ms=apart_ms)


def _staggered(cluster: Infrastructure, node: str) -> Iterator[None]:
    order = sorted(cluster.all_machines, key=lambda each: each == node)
    return _cut(cluster, *(_port(cluster, each) for each in order), apart_ms=_PORT_OFFSET_MS)


def _link(cluster: Infrastructure, node: str) -> Iterator[None]:
    return _cut(cluster, _port(cluster, node))


def _one_way(cluster: Infrastructure, node: str, *, outgoing: bool) -> Iterator[None]:
    return _cut(cluster, [way for way in cluster.paths(node) if (way[0] == node) == outgoing])


def _tcp(cluster: Infrastructure, node: str) -> Iterator[None]:
    for other in cluster.all_machines:
        if other != node:
            cluster.network.block_streams(node, other)
    yield
    cluster.network.unblock_streams()


def _stall(cluster: Infrastructure, node: str) -> Iterator[None]:
    cluster.all_machines[node].pause()
    yield
    cluster.all_machines[node].resume()


def _storage(cluster: Infrastructure, node: str, *, everywhere: bool = False) -> Iterator[None]:
    """Pause the shared storage, which holds the service's data and the SBD disk."""
    machines = [each for each in cluster.all_machines.values() if everywhere or each.name == node]
    for machine in machines:
        machine.resources.blocked.add(APP)
    yield from _cut(cluster, [(each.name, DISK) for each in machines])
    for machine in machines:
        machine.resources.unblock()


def _dependency(cluster: Infrastructure, _node: str) -> Iterator[None]:
    """Make the service exit, and fail to start on every node."""
    for machine in cluster.all_machines.values():
        machine.resources.faults[APP, "start"] = AgentFault("fail", 10**6)
        if machine.resources.crash(APP) and machine.executor is not None:
            machine.executor.post(TargetLost(APP, "its process has exited"))
    yield
    for machine in cluster.all_machines.values():
        machine.resources.faults.clear()


OUTAGES = {
    "switch": Outage(_switch, hides_bmcs=True),
    "split": Outage(_split),
    "bmcs-early": Outage(partial(_bmcs_apart, early=True)),
    "bmcs-only": Outage(partial(_bmcs_apart, early=True, apart_ms=30_000)),
    "bmcs-late": Outage(partial(_bmcs_apart, early=False), hides_bmcs=True),
    "staggered": Outage(_staggered),
    "link": Outage(_link),
    "no-send": Outage(partial(_one_way, outgoing=True)),
    "no-receive": Outage(partial(_one_way, outgoing=False)),
    "tcp": Outage(_tcp),
    "stall": Outage(_stall),
    "storage": Outage(_storage),
    "storage-all": Outage(partial(_storage, everywhere=True)),
    "dependency": Outage(_dependency, breaks_service=True),
}
OUTAGES |= {f"{name}-passive": replace(OUTAGES[name], on_passive=True) for name in ("link", "no-send", "tcp", "stall")}
OUTAGES |= {
    f"{name}-twice": replace(OUTAGES[name], times=2) for name in ("switch", "split", "link", "stall", "dependency")
}
