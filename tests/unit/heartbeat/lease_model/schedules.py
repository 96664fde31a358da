"""The fault schedules of the model, and the properties that must hold in them."""

from __future__ import annotations

from collections.abc import Callable
from itertools import permutations, product
from typing import NamedTuple

from heartbeat.lease_terms import STALL_MS, LeaseRequest, TurnNeeds, Window
from tests.unit.heartbeat.lease_model.controller import FOREVER, Job
from tests.unit.heartbeat.lease_model.nodes import LAN_DELAY_MS, Daemon, Host, Stack
from tests.unit.heartbeat.lease_model.processes import EventLoop, Process
from tests.unit.heartbeat.lease_model.voting import NODES, ArbiterHost

LONGEST_STALL_MS = 8000
RETRY_MS = 720_000
"""After any history, a node with a lease has a window of `USABLE_MS` within this time."""
USABLE_MS = 40_000
_SLACK_MS = 200
"""Covers the network delay and the drift in the bounds for a healthy pair."""
_BOOT_MS = 30_000
_DRIFTED_MS = 5 * 3_600_000
_WINDOW_MS_MAX = 13_000
_GAP_EXTRA_MS_MAX = 20_000

STACKS = {
    "native": (Stack(1000, 12_000), Stack(1000, 12_000), Stack(500, 3000)),
    "corosync": (Stack(4725, 19_800, 4725), Stack(2250, 19_800, 7200), Stack(1575, 6600, 1575)),
}
STACKS["arbiter"] = STACKS["native"]
POWER_OFF_MS = {"unmeasured": 20_000, "1s": 2000, "5s": 10_000}
"""The longest power-off time of each class of devices: `power_timeout`, or twice the measured time."""


class Setup(NamedTuple):
    """A key of `STACKS` and a key of `POWER_OFF_MS`."""

    stack: str
    devices: str


SETUPS = [Setup(*each) for each in product(STACKS, POWER_OFF_MS)]


class Pair:
    """Two nodes that have agreed on a lease. Each fault applies to the node that is passed to it."""

    def __init__(self, setup: Setup, seed: int) -> None:
        self.loop = EventLoop(seed)
        self.random = self.loop.random
        self.stack = self.random.choice(STACKS[setup.stack])
        self.arbiter = ArbiterHost(self.loop) if setup.stack == "arbiter" else None
        self.log: list[tuple[int, str, str]] = []
        classes = [setup.devices, self.random.choice((setup.devices, *POWER_OFF_MS))]
        self.random.shuffle(classes)
        self.hosts = [Host(name, POWER_OFF_MS[each]) for name, each in zip(NODES, classes, strict=True)]
        self.holder = self.random.choice(NODES)
        self._jobs: dict[str, list[list[Job]]] = {name: [] for name in NODES}
        self._hardware = Process(self.loop)
        for host in self.hosts:
            self._boot(host)
        self.loop.run(3 * self.stack.interval_ms)

    def peer_of(self, host: Host) -> Host:
        """Return the other node."""
        return self.hosts[host is self.hosts[0]]

    def _boot(self, host: Host) -> None:
        peer = self.peer_of(host)
        host.daemon = Daemon(self.loop, host, peer, self.stack, self._new_request(host), self.arbiter)
        host.daemon.controller.vote_wait_ms = 3500 + STALL_MS + peer.power_off_ms
        self._jobs[host.name].append(host.daemon.controller.jobs)

    def _new_request(self, host: Host) -> LeaseRequest:
        choice = self.random.choice
        delay_ms = choice((0, 0, 0, 5000))
        gap_ms = STALL_MS + host.power_off_ms + choice((0, 0, 0, _GAP_EXTRA_MS_MAX))
        window_ms = choice((3500, 5000, _WINDOW_MS_MAX))
        return LeaseRequest(self.holder, TurnNeeds(delay_ms, delay_ms + choice((0, 0, 30_000)), window_ms, gap_ms))

    # Faults

    def cut(self, host: Host) -> None:
        """Drop the node's messages to its peer."""
        host.loss = 1

    def split(self, _: Host) -> None:
        """Drop the messages in both directions."""
        for each in self.hosts:
            self.cut(each)

    def degrade(self, host: Host) -> None:
        """Lose or delay the node's messages."""
        host.loss = self.random.choice((0, 0.3, 0.8))
        host.delay_ms = self.random.choice((LAN_DELAY_MS, 2000, LONGEST_STALL_MS))

    def heal(self, _: Host) -> None:
        """Restore the link between the nodes."""
        for each in self.hosts:
            each.loss = 0
            each.delay_ms = LAN_DELAY_MS

    def flap(self, host: Host) -> None:
        """Restore the link briefly, sometimes only for a part of the messages that form a view."""
        self.heal(host)
        self.loop.run(self.loop.up_to(self.random.choice((1, 3)) * self.stack.interval_ms))
        self.cut(host)
        self.loop.run(self.loop.up_to(self.random.choice((LAN_DELAY_MS, self.stack.deadtime_ms))))
        self.split(host)

    def stall_controller(self, host: Host) -> None:
        """Delay the controller's views and its release of the lease."""
        if host.daemon is not None:
            host.daemon.controller.stall(self.loop.up_to(LONGEST_STALL_MS))

    def stall(self, host: Host) -> None:
        """Suspend the whole node, in half of the cases for up to a minute."""
        if host.daemon is not None:
            duration_ms = self.loop.up_to(self.random.choice((LONGEST_STALL_MS, 60_000)))
            host.daemon.stall(duration_ms)
            host.daemon.controller.stall(duration_ms)

    def change_needs(self, host: Host) -> None:
        """Make the node request other terms."""
        if host.daemon is not None:
            controller = host.daemon.controller
            controller.post(0, controller.change_request, self._new_request(host))

    def hand_over(self, host: Host) -> None:
        """Move the services. Half of the time, the link fails while the nodes change their terms."""
        self.holder = NODES[self.holder == NODES[0]]
        for each in self.hosts:
            self.change_needs(each)
        if self.random.random() < 0.5:
            self.loop.run(self.loop.up_to(2 * LAN_DELAY_MS))
            self.random.choice((self.cut, self.split))(host)

    def power_cycle(self, host: Host) -> None:
        """Switch the node off. It boots with a new clock, whether or not its peer has noticed."""
        if host.daemon is None:
            return
        self.hang(host)
        self._hardware.post(self.loop.up_to(_BOOT_MS), self._report_off, self.peer_of(host))
        self._hardware.post(_BOOT_MS, self._boot, host)

    def _report_off(self, observer: Host) -> None:
        if observer.daemon is not None and observer.daemon.controller.job is not None:
            observer.daemon.controller.peer_is_off()

    def hang(self, host: Host) -> None:
        """End the node's processes."""
        assert host.daemon is not None
        host.daemon.controller.end_job()
        host.daemon.is_running = False
        host.daemon.controller.is_running = False
        host.daemon = None

    def lose_arbiter(self, host: Host) -> None:
        """Cut the node, or both nodes, off from the arbiter."""
        assert self.arbiter is not None
        self.arbiter.cut_off.update(self.random.choice((NODES, (host.name,))))

    def regain_arbiter(self, host: Host) -> None:
        """Let only this node reach the arbiter again."""
        assert self.arbiter is not None
        self.arbiter.cut_off.discard(host.name)

    def inject_faults(self, number: int) -> None:
        """Inject random faults at random intervals."""
        faults: list[Callable[[Host], None]] = [
            *(self.cut, self.split, self.split, self.degrade, self.heal, self.heal, self.flap, self.flap),
            *(self.stall, self.stall_controller, self.change_needs, self.hand_over, self.hand_over, self.power_cycle),
        ]
        if self.arbiter is not None:
            faults += 3 * [self.lose_arbiter, self.regain_arbiter]
        for _ in range(number):
            fault = self.random.choice(faults)
            host = self.random.choice(self.hosts)
            self.log.append((self.loop.now, fault.__name__, host.name))
            fault(host)
            self.loop.run(self.loop.up_to(self.random.choice((50, 2000, 2 * self.stack.deadtime_ms, 50_000))))

    def await_loss(self) -> None:
        """Run until each node has lost its peer, if the link has failed."""
        stalls = (each.daemon.stalled_until - self.loop.now for each in self.hosts if each.daemon is not None)
        self.loop.run(max(0, *stalls, 0) + LONGEST_STALL_MS + self.stack.deadtime_ms + self.stack.age_ms)

    # Properties

    def windows(self, host: Host, since: int, until: int) -> list[Window]:
        """Return the periods in which the node may decide to send a command."""
        return [window for jobs in self._jobs[host.name] for job in jobs for window in job.windows(since, until)]

    def check_one_survivor(self) -> bool:
        """Check that no node may send a command while one of its peer can be in flight.

        This covers every instant of every window, and so every time at which a device could become reachable. Return
        whether both nodes had a window.
        """
        is_race = False
        for since, until in ((0, self.loop.now + RETRY_MS), (_DRIFTED_MS - RETRY_MS // 2, _DRIFTED_MS)):
            windows = {host.name: self.windows(host, since, until) for host in self.hosts}
            is_race |= all(windows.values())
            for host, peer in permutations(self.hosts):
                for first, second in product(windows[host.name], windows[peer.name]):
                    off_at = first.closes + LONGEST_STALL_MS + host.power_off_ms
                    assert not first.opens <= second.opens < off_at, (
                        f"both nodes can lose power: {host.name} has {first} and {peer.name} has {second} "
                        f"with {self.stack} after {self.log}"
                    )
        return is_race


def random_faults(setup: Setup, seed: int) -> bool:
    """Check a random history that ends in a partition. Return whether both nodes had a window."""
    pair = Pair(setup, seed)
    pair.inject_faults(pair.random.randint(1, 8 if pair.arbiter is None else 12))
    pair.split(pair.hosts[0])
    pair.await_loss()
    now = pair.loop.now
    for host in pair.hosts:
        if host.daemon is not None and host.daemon.controller.job is not None:
            windows = host.daemon.controller.job.windows(now, FOREVER)
            opens = next(each.opens for each in windows if each.closes - each.opens >= USABLE_MS)
            assert opens <= now + RETRY_MS, f"{host.name} waits {opens - now} ms after {pair.log}"
    return pair.check_one_survivor()


def single_failure(setup: Setup, seed: int) -> None:
    """Check the times after a hang or a plain partition of a pair that has recovered from earlier faults."""
    pair = Pair(setup, seed)
    loop = pair.loop
    stack = pair.stack
    survivor = pair.random.choice(pair.hosts)
    pair.inject_faults(pair.random.randint(0, 3))
    pair.heal(survivor)
    if pair.arbiter is not None:
        pair.arbiter.cut_off = set(pair.random.choice(((), NODES)))
    if pair.log or pair.arbiter is not None:
        pair.await_loss()
        loop.run(_BOOT_MS + STALL_MS + max(POWER_OFF_MS.values()) + _GAP_EXTRA_MS_MAX)
    loop.run(loop.up_to(stack.interval_ms))
    needs = {host.name: host.daemon.controller.request.needs for host in pair.hosts if host.daemon is not None}
    has_vote = pair.arbiter is not None and not pair.arbiter.cut_off
    if has_vote or survivor.name != pair.holder or pair.random.random() < 0.5:
        pair.hang(pair.peer_of(survivor))
    else:
        pair.split(survivor)
    failed_at = loop.now
    pair.await_loss()

    pair.check_one_survivor()
    opens, closes = pair.windows(survivor, failed_at, failed_at + RETRY_MS)[0]
    own = needs[survivor.name]
    first = needs[pair.holder]
    if has_vote or survivor.name == pair.holder:
        assert opens <= failed_at + stack.deadtime_ms + stack.silence_ms + _SLACK_MS
        assert closes - opens >= own.delay_ms + own.window_ms - _SLACK_MS
        assert all(each.opens > closes for each in pair.windows(pair.peer_of(survivor), failed_at, closes + RETRY_MS))
    else:
        turn_ms = stack.deadtime_ms + stack.age_ms + first.delay_ms + first.window_ms + first.gap_ms
        assert opens <= failed_at + turn_ms + _SLACK_MS
        delayed_until = failed_at + stack.deadtime_ms + own.longest_delay_ms
        assert closes - max(opens, delayed_until) >= own.window_ms
