"""Seeded fault schedules for cores on simulated Corosync, with fake child processes."""

import random
from dataclasses import replace

from heartbeat.events import ControllerSaid
from heartbeat.messages import StopReady, StopRequested, Transmit
from heartbeat.supervision.events import ChildAttached, ExecutorReported, ProcessExited, ProcessStarted
from ipc.supervision import ExecutorState, StopEverything
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.corosync.messaging import GroupProcess
from lab.simulator.scenario import COROSYNC_FAULTS, MEMBERSHIP_FAULTS, ON_COROSYNC, SHORT_MS, Fault, make
from lab.simulator.world import World

EMPTY = ExecutorReported(ExecutorState(empty=True, settled=True))
KINDS = (*(kind for kind, _ in COROSYNC_FAULTS), *MEMBERSHIP_FAULTS)
SETTLE_MS = 60_000


class Bare(GroupProcess):
    """The simulated I/O shell without a real executor or controller."""

    def start_child(self, kind):
        pid = self.machine.next_pid()
        self.post(ProcessStarted(kind, pid), 1)
        self.post(ChildAttached(kind, pid), self.world.delay(20, 300))
        if kind == "lrmd":
            self._executor_pid = pid
            self.post(EMPTY, 301)
        else:
            self._talk()

    def tell(self, _kind, message):
        if isinstance(message, StopRequested):
            self.post(ControllerSaid(StopReady()), self.world.delay(1, 1000))
        elif isinstance(message, StopEverything):
            self.post(EMPTY, 5)
            self.post(ProcessExited("lrmd", self._executor_pid, "exit code 0"), 6)

    def _talk(self):
        rng, view = self.world.rng, self.core.view
        for _ in range(rng.randint(1, 3) if view is not None else 0):
            to = rng.choice(((), (rng.choice(view.names),)))
            self.dispatch(ControllerSaid(Transmit(to, view.number, rng.randbytes(rng.choice((8, 8, 8, 2500))))))
        self.later(rng.randint(1, 1500), self._talk)


class BareCluster(CorosyncCluster):
    shell = Bare


def live_through(number):
    """Run the simulator seed `number` with additional faults. Raises InvariantBroken on a violation."""
    seed, rng = ON_COROSYNC[number], random.Random(number)
    more = tuple(Fault(rng.randint(*SHORT_MS), rng.choice(KINDS), rng.getrandbits(32)) for _ in range(6))
    scenario = make(seed)
    world = World(seed)
    cluster = BareCluster(world, replace(scenario, faults=scenario.faults + more))
    cluster.start()
    world.run(scenario.faults_end_ms)
    cluster.heal()
    end = world.now + SETTLE_MS
    while reason := _unsettled(cluster):
        if world.now > end:
            cluster.group_watch.fail(19, f"V9: {reason}")
        world.run(world.now + 500)
    return world.reached


def _unsettled(cluster):
    for name, machine in cluster.machines.items():
        core = machine.messaging.core if machine.messaging is not None else None
        if core is None or core.view is None or not core.quorum.config_writes:
            return f"{name} is in no view that can write"
    return cluster.group_watch.unsettled()
