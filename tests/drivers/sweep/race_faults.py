"""The faults of the plan `races`, which make both nodes of a pair try to fence each other.

The seconds of a sequence are the time between a fault's two parts. The partition then lasts for another `RACE_MS`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from heartbeat.config.initial_timeouts import TOLERATED_FAULT_MS
from lab.simulator.faults.fence_races import STALLING_PARTS, arbiter_paths, cluster_link, flap, lose_packets, stall
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.race_scenario import DISCOVERY_MS
from tests.drivers.sweep.outage_faults import OUTAGES, Outage, run_for
from tests.drivers.sweep.setups import APP

RACE_MS = 120_000
_ARBITER_DROPPED_MS = 60_000
"""The outage after which both nodes have agreed to work without the arbiter."""
_HANDOVER_STEP_MS = 1500
_LOSS = 0.95
_RESETS_WHILE_UNSTABLE = 6
"""A node can rejoin over an unstable link, and then be lost again."""


def _cut(cluster: Infrastructure, ways: list[tuple[str, str]]) -> None:
    for way in ways:
        cluster.network.cut(*way)


def _split(cluster: Infrastructure) -> None:
    _cut(cluster, cluster_link(cluster))


def _race(cluster: Infrastructure) -> None:
    """Keep the nodes apart for `RACE_MS`, and then repair the network."""
    _split(cluster)
    run_for(cluster, RACE_MS)
    cluster.network.restore_paths(cluster.paths(*cluster.machines))
    cluster.power.stalls_before_command.clear()


def _peer(cluster: Infrastructure, node: str) -> str:
    return next(each for each in cluster.machines if each != node)


def _plain(cluster: Infrastructure, _node: str) -> Iterator[None]:
    yield
    _race(cluster)


def _skew(cluster: Infrastructure, node: str) -> Iterator[None]:
    cluster.network.cut(node, _peer(cluster, node))
    yield
    _race(cluster)


def _unstable(cluster: Infrastructure, _node: str, *, flaps: bool) -> Iterator[None]:
    yield
    if flaps:
        flap(cluster, cluster.world.rng, RACE_MS)
    else:
        lose_packets(cluster, _LOSS, RACE_MS)
    run_for(cluster, RACE_MS + 1000)


def _stall_in_split(cluster: Infrastructure, node: str, *, part: str) -> Iterator[None]:
    _split(cluster)
    yield
    stall(cluster, node, part, TOLERATED_FAULT_MS)
    _race(cluster)


def _late_command(cluster: Infrastructure, node: str) -> Iterator[None]:
    """Hide the BMCs from a node at first. Then stall it between its decision and its command."""
    _split(cluster)
    _cut(cluster, cluster.power.paths(node))
    yield
    cluster.network.restore_paths(cluster.power.paths(node))
    cluster.power.stalls_before_command[node] = TOLERATED_FAULT_MS
    _race(cluster)


def _late_bmcs(cluster: Infrastructure, _node: str) -> Iterator[None]:
    _split(cluster)
    _cut(cluster, cluster.power.paths(*cluster.machines))
    yield
    cluster.network.restore_paths(cluster.power.paths(*cluster.machines))
    _race(cluster)


def _paused(cluster: Infrastructure, node: str) -> Iterator[None]:
    _split(cluster)
    cluster.machines[node].pause()
    yield
    cluster.machines[node].resume()
    _race(cluster)


def _handover(cluster: Infrastructure, node: str, *, is_one_way: bool = False) -> Iterator[None]:
    """Move the service to the peer. With `is_one_way`, the peer's packets are lost a few seconds before the split."""
    peer = _peer(cluster, node)
    cluster.tempo.agents.update(dict.fromkeys(("start", "stop"), (_HANDOVER_STEP_MS, _HANDOVER_STEP_MS)))
    cluster.clients.prefer(APP, peer)
    yield
    if is_one_way:
        cluster.network.cut(peer, node)
        run_for(cluster, cluster.scenario.deadtime_ms // 2)
    _race(cluster)


def _mains(cluster: Infrastructure, node: str) -> Iterator[None]:
    cluster.power.cut_mains(node)
    yield
    cluster.power.restore_mains(node)


def _wrong_off(cluster: Infrastructure, node: str) -> Iterator[None]:
    """Make a node's BMC report "off". Once the cluster can have noticed that, freeze the node in a partition."""
    cluster.power.wrongly_off.add(node)
    run_for(cluster, DISCOVERY_MS)
    yield from _paused(cluster, node)
    cluster.power.wrongly_off.clear()


def _arbiter_fails(cluster: Infrastructure, node: str, *, is_first: bool, for_all: bool = True) -> Iterator[None]:
    """Lose the arbiter before or after the cluster link."""
    arbiter = arbiter_paths(*(cluster.machines if for_all else (node,)))
    _cut(cluster, arbiter if is_first else cluster_link(cluster))
    yield
    _cut(cluster, arbiter)
    _race(cluster)


def _arbiter_returns(cluster: Infrastructure, node: str, *, is_first: bool, for_all: bool = True) -> Iterator[None]:
    """End a long outage of the arbiter before or after the cluster link fails."""
    _cut(cluster, arbiter_paths(*cluster.machines))
    run_for(cluster, _ARBITER_DROPPED_MS)
    returns = partial(cluster.network.restore_paths, arbiter_paths(*(cluster.machines if for_all else (node,))))
    if is_first:
        returns()
    else:
        _split(cluster)
    yield
    returns()
    _race(cluster)


def _for_one_node(script: Callable[..., Iterator[None]], *, is_first: bool) -> Outage:
    """Return a fault of the arbiter's connection to one node.

    If the arbiter returns only for the node that lost the race, that node gets the vote after `initdead`. It cannot
    distinguish its peer from a dead node, so a second reset is correct.
    """
    losses = 2 if script is _arbiter_returns and not is_first else 1
    return Outage(partial(script, is_first=is_first, for_all=False), losses=losses)


def _with_passive(faults: dict[str, Outage]) -> dict[str, Outage]:
    on_passive = {f"{name}-passive": replace(each, on_passive=True) for name, each in faults.items()}
    return faults | on_passive


PAIR_RACES = {
    "plain": Outage(_plain, must_fence=True, spares_active=True, latest_s=4),
    "loss": Outage(partial(_unstable, flaps=False), losses=_RESETS_WHILE_UNSTABLE, latest_s=40),
    "flap": Outage(partial(_unstable, flaps=True), losses=_RESETS_WHILE_UNSTABLE, latest_s=40),
    "late-bmcs": Outage(_late_bmcs, latest_s=200),
    "handover": Outage(_handover, must_fence=True, latest_s=8),
    "handover-skew": Outage(partial(_handover, is_one_way=True), must_fence=True, latest_s=8),
    **_with_passive(
        {
            "skew": Outage(_skew, must_fence=True, latest_s=24),
            **{f"slow-{part}": Outage(partial(_stall_in_split, part=part), must_fence=True) for part in STALLING_PARTS},
            "late-command": Outage(_late_command),
            "paused": Outage(_paused, must_fence=True),
            "mains": Outage(_mains, cuts_power=True),
            "wrong-off": Outage(_wrong_off, latest_s=8),
        }
    ),
}
ARBITER_RACES = {
    name: outage
    for verb, script in (("fails", _arbiter_fails), ("returns", _arbiter_returns))
    for order, is_first in (("before", True), ("after", False))
    for name, outage in {
        f"arbiter-{verb}-{order}": Outage(partial(script, is_first=is_first)),
        **_with_passive({f"vote-{verb}-{order}": _for_one_node(script, is_first=is_first)}),
    }.items()
}
"""The faults that need an arbiter or quorum device. Those named `vote-` affect its connection to one node only."""
FAULTS = OUTAGES | PAIR_RACES | ARBITER_RACES
"""Every fault that a sequence can name."""
