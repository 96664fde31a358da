"""Measures startup and node loss in a large simulated cluster with realistic timeouts and CPU costs."""

from __future__ import annotations

from typing import NamedTuple

from lab.simulator.cluster import SimulatedCluster
from lab.simulator.scenario import Scenario, names
from lab.simulator.world import World

DEADTIME_MS = 10_000
EVENT_US = 200
LIMIT_MS = 60_000
_EMPTY = b"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
<cluster_property_set id="options"><nvpair id="fencing" name="stonith-enabled" value="false"/></cluster_property_set>
</crm_config><nodes>%s</nodes><resources/><constraints/></configuration><status/></cib>"""


class Measurements(NamedTuple):
    """The measurements of one large-cluster run, in virtual time."""

    to_idle_ms: int
    """The time from the first power-on until the cluster is idle."""
    to_decision_ms: int
    """The time from a power cut until the cluster is idle again."""
    elections: int


def begin_and_lose_one(count: int) -> Measurements:
    """Start `count` nodes, then power one off. Raises TimeoutError or `InvariantBroken`."""
    nodes, world = names(count), World(1)
    scenario = Scenario(
        1, nodes, fencing=False, faults=(), event_us=EVENT_US,
        keepalive_ms=2000, warntime_ms=DEADTIME_MS // 2, deadtime_ms=DEADTIME_MS, initdead_ms=3 * DEADTIME_MS,
    )  # fmt: skip
    listed = "".join(f'<node id="{name}" uname="{name}"/>' for name in nodes)
    cluster = SimulatedCluster(world, scenario, _EMPTY % listed.encode())
    cluster.start()
    to_idle_ms = _until_idle(cluster, count)
    cluster.machines[nodes[count // 2]].power_off("power cut")
    return Measurements(to_idle_ms, _until_idle(cluster, count - 1), world.reached["elections"])


def _until_idle(cluster: SimulatedCluster, members: int) -> int:
    world, began = cluster.world, cluster.world.now
    while world.now < began + LIMIT_MS:
        world.run(world.now + 100)
        dc = cluster.dc()
        state = dc.controller_state() if dc is not None else None
        if state is not None and state.idle and len(state.members) == members:
            return world.now - began
    raise TimeoutError(f"{members} nodes are not idle after {LIMIT_MS} ms")
