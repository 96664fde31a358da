"""Measures connection failover in a simulated cluster with three members and many remote nodes."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import NamedTuple

from lab.simulator.cluster import SimulatedCluster
from lab.simulator.scenario import Scenario, connection, names
from lab.simulator.world import World
from tests.drivers.simulator.large_cluster import DEADTIME_MS, EVENT_US

LIMIT_MS = 120_000
_CIB = """<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
<cluster_property_set id="options"><nvpair id="fencing" name="stonith-enabled" value="false"/></cluster_property_set>
</crm_config><nodes>{nodes}</nodes><resources>{resources}</resources><constraints>{places}</constraints>
<rsc_defaults><meta_attributes id="defaults"><nvpair id="stays" name="resource-stickiness" value="10"/>
</meta_attributes></rsc_defaults></configuration><status/></cib>"""


class Loss(NamedTuple):
    """The measured consequences of losing one member."""

    connections: int
    """The number of remote node connections that the member ran."""
    to_owned_ms: int
    """The virtual time from the membership change until every remote node has an owner again."""
    processor_ms: int
    """The real CPU time that all simulated nodes used during that period."""
    disturbed: int
    """The number of services that were stopped."""


def started(count: int) -> SimulatedCluster:
    """Return a running cluster with `count` remote nodes. Raises TimeoutError or `InvariantBroken`."""
    members, remotes = names(3), tuple(f"r{number}" for number in range(count))
    scenario = Scenario(
        1, members, fencing=False, faults=(), event_us=EVENT_US, remotes=remotes,
        keepalive_ms=2000, warntime_ms=DEADTIME_MS // 2, deadtime_ms=DEADTIME_MS, initdead_ms=3 * DEADTIME_MS,
    )  # fmt: skip
    content = _CIB.format(
        nodes="".join(f'<node id="{name}" uname="{name}"/>' for name in members),
        resources="".join(
            f'{connection(name)}<primitive id="on-{name}" class="ocf" provider="heartbeat" type="Dummy"/>'
            for name in remotes
        ),
        places="".join(
            f'<rsc_location id="at-{name}" rsc="on-{name}" node="{name}" score="100" resource-discovery="exclusive"/>'
            for name in remotes
        ),
    )
    cluster = SimulatedCluster(World(1), scenario, content.encode())
    cluster.start()
    _until(cluster, lambda: _is_idle(cluster) and all(each.resources.active for each in cluster.remotes.values()))
    return cluster


def lose_a_member(cluster: SimulatedCluster, *, dc: bool) -> Loss:
    """Power off the DC or another member and measure the recovery. Raises TimeoutError or `InvariantBroken`."""
    world, remotes = cluster.world, cluster.remotes.values()
    lost = next(each for each in cluster.machines.values() if (each is cluster.dc()) == dc)
    other = next(each for each in cluster.machines.values() if each is not lost)
    held, histories = sum(each.owner == lost.name for each in remotes), _services(cluster)
    lost.power_off("power cut")
    _until(cluster, lambda: other.controller is not None and lost.name not in other.controller.generations())
    known_at, processor = world.now, time.process_time()
    _until(cluster, lambda: all(each.owner not in ("", lost.name) for each in remotes))
    took_ms, processor_ms = world.now - known_at, round(1000 * (time.process_time() - processor))
    world.run(world.now + 3 * DEADTIME_MS)
    _until(cluster, lambda: _is_idle(cluster))
    return Loss(held, took_ms, processor_ms, len(histories - _services(cluster)))


def _services(cluster: SimulatedCluster) -> set[tuple[str, int]]:
    """Return each service on a remote node with the call id of its latest operation."""
    records = (each for remote in cluster.remotes.values() for each in remote.disk.run.resources.values())
    return {(each.resource, max(result.call_id for result in each.history)) for each in records}


def _is_idle(cluster: SimulatedCluster) -> bool:
    dc = cluster.dc()
    state = dc.controller_state() if dc is not None else None
    return state is not None and state.idle


def _until(cluster: SimulatedCluster, condition: Callable[[], bool]) -> None:
    world, began = cluster.world, cluster.world.now
    while not condition():
        if world.now > began + LIMIT_MS:
            raise TimeoutError(f"not reached after {LIMIT_MS} ms")
        world.run(world.now + 10)
