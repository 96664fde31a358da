"""Faults that make both nodes of a pair try to fence each other.

They stay within the assumptions under which one node must survive. In particular, a node whose fence agent may be
running stalls only once in a race, and for at most `TOLERATED_FAULT_MS`.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial
from itertools import permutations

from crmd.messages import Fence
from heartbeat.config.initial_timeouts import TOLERATED_FAULT_MS
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.race_scenario import REBOOT_MS, draw_race_ms
from lab.simulator.tiebreakers import ARBITER

STALLING_PARTS = ("machine", "messaging", "controller", "executor")
_LINK_DOWN_MS = (2000, 16_000)
_LINK_UP_MS = (50, 600)
_TURNS_MS = 70_000
"""The time after a partition within which both nodes have had a turn to fence."""


def cluster_link(cluster: Infrastructure) -> list[tuple[str, str]]:
    """Return the paths between the members, without those to the fence devices and the arbiter."""
    return list(permutations(cluster.machines, 2))


def arbiter_paths(*nodes: str) -> list[tuple[str, str]]:
    """Return the paths between the given nodes and the arbiter or quorum device."""
    return [way for node in nodes for way in ((node, ARBITER), (ARBITER, node))]


def flap(cluster: Infrastructure, rng: random.Random, duration_ms: int) -> None:
    """Make the cluster link fail repeatedly, and work only for moments in between. Each direction returns by itself."""
    cluster.invariants.fencing.link_is_unstable(duration_ms)
    at_ms = 0
    while at_ms < duration_ms:
        down_ms = min(rng.randint(*_LINK_DOWN_MS), duration_ms - at_ms)
        up_ms = rng.randint(*_LINK_UP_MS)
        for way in cluster_link(cluster):
            lag_ms = rng.choice((0, 0, rng.randrange(up_ms)))
            cluster.world.after(at_ms, partial(cluster.network.cut_for, [way], down_ms + lag_ms))
        at_ms += down_ms + up_ms


def lose_packets(cluster: Infrastructure, share: float, duration_ms: int) -> None:
    """Drop a share of the cluster's packets for a time. The fence devices stay reachable."""

    def end() -> None:
        cluster.network.weather.loss = 0

    cluster.invariants.fencing.link_is_unstable(duration_ms)
    cluster.network.weather.loss = share
    cluster.world.after(duration_ms, end)


def stall(cluster: Infrastructure, node: str, part: str, duration_ms: int) -> None:
    """Freeze one of the `STALLING_PARTS` of a node for a time."""
    machine = cluster.machines[node]
    daemons = {"messaging": machine.messaging, "controller": machine.controller, "executor": machine.executor}
    if part == "machine":
        machine.pause()
        cluster.world.after(duration_ms, machine.resume)
    elif (process := daemons[part]) is not None:
        process.stall()
        cluster.world.after(duration_ms, process.go_on)


def fence_each_node(cluster: Infrastructure) -> None:
    """Reboot the members on request, `REBOOT_MS` apart. Each reset measures the node's fence device."""

    def ask(target: str) -> None:
        peer = next(each for each in cluster.machines.values() if each.name != target)
        cluster.clients.ask(lambda number: Fence(number, target, "reboot"), at=peer)

    for turn, name in enumerate(cluster.machines):
        cluster.world.after(turn * REBOOT_MS, partial(ask, name))


class RaceFaults:
    """The faults of the seeds in `RACE_SEEDS`. Each method returns a description for the trace."""

    def __init__(self, cluster: Infrastructure) -> None:
        self._cluster = cluster

    def wrong_off(self, rng: random.Random) -> str:
        """Make a node's BMC report "off" from now on."""
        node = rng.choice(self._cluster.scenario.nodes)
        self._cluster.power.wrongly_off.add(node)
        return node

    def fence_each_node(self, _rng: random.Random) -> str:
        """Reboot both nodes in turn, as `fence-test --reset` does."""
        fence_each_node(self._cluster)
        return ""

    def race(self, rng: random.Random) -> str:
        """Separate the nodes for a while, and add independently drawn complications."""
        duration_ms = draw_race_ms(rng)
        race = _Race(self._cluster, rng, duration_ms)
        rng.choice((race.split, race.split, race.skew, race.skew, race.loss, race.flap, race.hang, race.mains))()
        for chance, complication in ((0.3, race.handover), (0.4, race.hide_devices), (0.7, race.hide_arbiter)):
            if rng.random() < chance:
                complication()
        for node in self._cluster.machines:
            if node != race.hung and rng.random() < 0.5:
                race.stall(node)
        return f"{duration_ms} ms: {', '.join(race.parts)}"


class _Race:
    """Schedules the parts of one race. The link fails `lead_ms` after the beginning, so a part can precede it."""

    def __init__(self, cluster: Infrastructure, rng: random.Random, duration_ms: int) -> None:
        self.parts: list[str] = []
        self.hung = ""
        self._cluster = cluster
        self._rng = rng
        self._duration_ms = duration_ms
        self._lead_ms = rng.randint(0, min(duration_ms // 2, rng.choice((2000, 30_000))))
        self._failure_ms = duration_ms - self._lead_ms

    def split(self) -> None:
        self._cut("split", cluster_link(self._cluster), self._lead_ms, self._duration_ms)

    def skew(self) -> None:
        first, second = self._rng.sample(cluster_link(self._cluster), 2)
        gap_ms = self._rng.randint(0, min(self._failure_ms, self._cluster.scenario.deadtime_ms * 3 // 2))
        self._cut(f"{first[0]} cannot send", [first], self._lead_ms, self._duration_ms)
        self._cut(f"{second[0]} cannot send", [second], self._lead_ms + gap_ms, self._duration_ms)

    def loss(self) -> None:
        share = self._rng.choice((0.7, 0.9, 0.95, 0.98))
        self._at(self._lead_ms, f"{share:.0%} loss", partial(lose_packets, self._cluster, share, self._failure_ms))

    def flap(self) -> None:
        self._at(self._lead_ms, "flapping", partial(flap, self._cluster, self._rng, self._failure_ms))

    def hang(self) -> None:
        """Freeze a node for any time, before it can have decided to fence. It may resume into a partition."""
        self.hung = self._node()
        hang_ms = self._rng.randint(1, self._failure_ms)
        freeze = partial(stall, self._cluster, self.hung, "machine", hang_ms)
        self._at(self._lead_ms, f"{self.hung} hangs for {hang_ms} ms", freeze)
        if self._rng.random() < 0.7:
            self.split()

    def mains(self) -> None:
        node = self._node()
        self._at(self._lead_ms, f"{node} loses mains power", partial(self._cluster.power.cut_mains, node))
        self._cluster.world.after(self._duration_ms, partial(self._cluster.power.restore_mains, node))

    def handover(self) -> None:
        node = self._node()
        at_ms = max(0, self._lead_ms + self._rng.randint(-5000, 500))
        self._at(at_ms, f"the service moves to {node}", partial(self._cluster.clients.prefer, "service", node))

    def hide_devices(self) -> None:
        for node in self._some_nodes():
            self._cut(f"{node} reaches no BMC", self._cluster.power.paths(node), self._lead_ms, self._moment_ms())

    def hide_arbiter(self) -> None:
        scenario = self._cluster.scenario
        if scenario.third_party or (scenario.corosync and scenario.corosync.device_votes):
            nodes = self._some_nodes()
            begins_ms = self._rng.choice((0, self._moment_ms()))
            ends_ms = self._rng.choice((self._duration_ms, self._rng.randint(begins_ms, self._duration_ms)))
            self._cut(f"no arbiter for {' '.join(nodes)}", arbiter_paths(*nodes), begins_ms, ends_ms)

    def stall(self, node: str) -> None:
        stall_ms = self._rng.choice((TOLERATED_FAULT_MS, self._rng.randint(500, TOLERATED_FAULT_MS)))
        if self._rng.random() < 0.5:
            part = self._rng.choice(STALLING_PARTS)
            freeze = partial(stall, self._cluster, node, part, stall_ms)
            self._at(self._moment_ms(), f"{part} of {node} stalls for {stall_ms} ms", freeze)
        else:
            stalls = self._cluster.power.stalls_before_command
            stalls[node] = stall_ms
            self._cluster.world.after(self._duration_ms, partial(stalls.pop, node, 0))
            self.parts.append(f"{node} stalls for {stall_ms} ms before its command")

    def _node(self) -> str:
        return self._rng.choice(self._cluster.scenario.nodes)

    def _some_nodes(self) -> tuple[str, ...]:
        return self._rng.choice((self._cluster.scenario.nodes, (self._node(),)))

    def _moment_ms(self) -> int:
        """Draw a time during the link's failure, usually within the nodes' first turns."""
        latest_ms = self._rng.choice((2 * self._cluster.scenario.deadtime_ms, _TURNS_MS, self._failure_ms))
        return self._lead_ms + self._rng.randint(0, min(latest_ms, self._failure_ms))

    def _cut(self, text: str, ways: list[tuple[str, str]], begins_ms: int, ends_ms: int) -> None:
        cut = partial(self._cluster.network.cut_for, ways, ends_ms - begins_ms)
        self._at(begins_ms, f"{text} until {ends_ms} ms", cut)

    def _at(self, delay_ms: int, text: str, action: Callable[[], None]) -> None:
        self.parts.append(f"at {delay_ms} ms {text}")
        self._cluster.world.after(delay_ms, action)
