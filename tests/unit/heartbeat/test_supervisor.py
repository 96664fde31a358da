"""The supervisor restarts daemons, reports crmd's state, and announces a clean leave only when that is safe."""

import pytest

from heartbeat.messages import PeerState, StillHere, StopReady, StopRequested
from heartbeat.supervision.events import (
    Begin,
    ChildAttached,
    ChildDetached,
    CompanyChanged,
    ControllerTold,
    EndHeartbeat,
    ExecutorReported,
    KillProcess,
    Panic,
    ProcessExited,
    ProcessStarted,
    ProcessStarved,
    SayGoodbye,
    StartProcess,
    StopNodeAsked,
    SupervisorEffect,
    SupervisorEvent,
    TellExecutor,
    ToController,
)
from heartbeat.supervision.supervisor import ATTACH_MS, HANG_MS, MOVING_MS_MAX, SURRENDER_MS_MAX, Supervisor
from ipc.log.record import Note
from ipc.supervision import ExecutorState, ProcessName, StopEverything
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired

EMPTY = ExecutorState(empty=True, settled=True)
BUSY = ExecutorState(empty=False, settled=True)
UNKNOWN = ExecutorState(empty=False, settled=False)


class Node:
    """A supervisor with a clock, its timers, and children with growing process numbers."""

    def __init__(self) -> None:
        self.core = Supervisor(crmd_restart_bound_ms=5000)
        self.now = 0
        self.timers: dict[str, int] = {}
        self.pids: dict[ProcessName, int] = {}
        self.next_pid = 100
        self.started_at = 0
        self.starved_share = 0.0
        """So much of its time crmd waits for a processor."""

    def give(self, event: SupervisorEvent) -> list[SupervisorEffect]:
        effects = self.core.handle(event, Milliseconds(self.now))
        for effect in effects:
            match effect:
                case SetTimer(name, at):
                    self.timers[name] = at
                case CancelTimer(name):
                    self.timers.pop(name, None)
        return [e for e in effects if not isinstance(e, Note | SetTimer | CancelTimer)]

    def controller(self) -> PeerState:
        return self.core.controller

    def wait(self, milliseconds: int) -> list[SupervisorEffect]:
        end = self.now + milliseconds
        effects: list[SupervisorEffect] = []
        while due := [(at, name) for name, at in self.timers.items() if at <= end]:
            at, name = min(due)
            self.now = max(self.now, at)
            del self.timers[name]
            if self.starved_share:
                starved_ms = int((self.now - self.started_at) * self.starved_share)
                self.give(ProcessStarved("crmd", self.pids["crmd"], starved_ms))
            effects += self.give(TimerFired(name))
        self.now = end
        return effects

    def run(self, process: ProcessName) -> None:
        self.next_pid += 1
        self.pids[process] = self.next_pid
        self.started_at = self.now
        self.give(ProcessStarted(process, self.next_pid))

    def attach(self, process: ProcessName) -> list[SupervisorEffect]:
        self.run(process)
        return self.give(ChildAttached(process, self.pids[process]))

    def die(self, process: ProcessName, status: str = "signal KILL") -> list[SupervisorEffect]:
        pid = self.pids[process]
        return self.give(ChildDetached(process, pid)) + self.give(ProcessExited(process, pid, status))


def running(*, fail_fast: bool = False) -> Node:
    node = Node()
    node.give(Begin(fail_fast))
    node.attach("lrmd")
    node.give(ExecutorReported(EMPTY))
    node.attach("crmd")
    return node


def test_lrmd_is_started_before_crmd() -> None:
    assert Node().give(Begin()) == [StartProcess("lrmd"), StartProcess("crmd")]


def test_the_node_may_join_when_the_executor_is_settled_and_the_controller_is_there() -> None:
    node = Node()
    node.give(Begin())
    node.attach("crmd")
    assert not node.core.ready
    node.attach("lrmd")
    node.give(ExecutorReported(UNKNOWN))
    assert not node.core.ready
    node.give(ExecutorReported(BUSY))
    assert node.core.ready


def test_a_child_that_dies_is_started_again_at_once_and_the_node_stays() -> None:
    node = running()
    assert node.die("lrmd") == [StartProcess("lrmd")]
    assert node.die("crmd") == [StartProcess("crmd")]
    assert node.core.ready


def test_the_peers_learn_that_crmd_restarts_and_that_it_is_back() -> None:
    node = running()
    assert node.controller() == "up"
    node.die("crmd")
    assert node.controller() == "restarting"
    node.wait(4900)
    node.attach("crmd")
    assert node.controller() == "up"
    node.wait(10_000)
    assert node.controller() == "up"


def test_crmd_counts_as_gone_when_it_is_not_back_within_the_bound() -> None:
    node = running()
    node.die("crmd")
    node.wait(4999)
    assert node.controller() == "restarting"
    node.wait(1)
    assert node.controller() == "gone"
    node.attach("crmd")
    assert node.controller() == "up"


def test_crmd_counts_as_gone_after_three_deaths_within_a_minute_and_waits_before_it_is_started_again() -> None:
    node = running()
    for _ in range(2):
        assert node.die("crmd") == [StartProcess("crmd")]
        node.attach("crmd")
        node.wait(10_000)
    assert node.die("crmd") == []
    assert node.controller() == "gone"
    assert node.wait(999) == []
    assert node.wait(1) == [StartProcess("crmd")]


def test_deaths_further_apart_than_a_minute_are_not_counted_together() -> None:
    node = running()
    for _ in range(6):
        assert node.die("crmd") == [StartProcess("crmd")]
        node.attach("crmd")
        node.wait(31_000)
    assert node.controller() == "up"


def test_a_death_long_after_three_others_is_a_restart_again() -> None:
    node = running()
    for _ in range(3):
        node.die("crmd")
        node.wait(1000)
        node.attach("crmd")
    node.wait(120_000)
    node.die("crmd")
    assert node.controller() == "restarting"


def test_crmd_that_stops_sending_keepalives_is_killed_and_replaced() -> None:
    node = running()
    node.give(ControllerTold(StillHere()))
    node.wait(HANG_MS - 1)
    node.give(ControllerTold(StillHere()))
    assert node.wait(HANG_MS - 1) == []
    assert node.wait(1) == [KillProcess("crmd", node.pids["crmd"])]
    assert node.die("crmd") == [StartProcess("crmd")]
    assert node.wait(ATTACH_MS - 1) == []


@pytest.mark.parametrize("pause_ms", [8_700, 9_990, 12_000, 28_000])
@pytest.mark.parametrize("after_ms", [0, 999])
def test_machine_pause_does_not_time_out_crmd(after_ms, pause_ms):
    node = running()
    for _ in range(3):
        node.give(ControllerTold(StillHere()))
        node.wait(after_ms)
        node.now += pause_ms
        assert node.wait(5_000) == []
    assert node.wait(HANG_MS - 5_000) == [KillProcess("crmd", node.pids["crmd"])], "one that hangs is still found"


def test_machine_pause_does_not_time_out_a_starting_crmd():
    node = running()
    node.die("crmd")
    node.run("crmd")
    node.now += 28_000
    assert node.wait(3_000) == []
    assert node.controller() == "restarting"
    node.wait(2_000)
    assert node.controller() == "gone"


@pytest.mark.parametrize(("share", "least_ms", "most_ms"), [(0.5, 8_000, 10_000), (1.0, 15_000, 20_000)])
def test_cpu_starvation_extends_the_crmd_timeout_up_to_a_limit(share, least_ms, most_ms):
    node = running()
    node.die("crmd")
    node.run("crmd")
    node.starved_share = share
    assert node.wait(least_ms) == []
    assert node.controller() == "restarting"
    node.wait(most_ms - least_ms)
    assert node.controller() == "gone"


def test_failed_child_start_is_retried_with_backoff() -> None:
    node = Node()
    node.give(Begin())
    attempts = 0
    for _ in range(2):
        attempts += node.give(ProcessExited("crmd", 0, "cannot be started: no such file")) == [StartProcess("crmd")]
    assert attempts == 2
    assert node.give(ProcessExited("crmd", 0, "cannot be started: no such file")) == []
    assert node.wait(1000) == [StartProcess("crmd")]


def test_a_starved_child_is_not_restarted_while_it_starts():
    node = Node()
    node.give(Begin())
    node.attach("lrmd")
    node.run("crmd")
    node.starved_share = 0.95
    kill = KillProcess("crmd", node.pids["crmd"])

    assert kill not in node.wait(10 * ATTACH_MS)
    assert kill in node.wait(20 * ATTACH_MS)


def test_a_child_that_does_not_attach_is_killed() -> None:
    node = Node()
    node.give(Begin())
    node.run("lrmd")
    assert node.wait(ATTACH_MS) == [KillProcess("lrmd", node.pids["lrmd"])]
    assert node.give(ProcessExited("lrmd", node.pids["lrmd"], "signal KILL")) == [StartProcess("lrmd")]


def test_child_of_a_previous_daemon_is_adopted_instead_of_its_replacement() -> None:
    node = Node()
    node.give(Begin())
    node.give(ChildAttached("lrmd", 7))
    assert node.give(ProcessStarted("lrmd", 101)) == []
    assert node.give(ProcessExited("lrmd", 101, "exit code 1")) == []
    node.give(ChildDetached("lrmd", 7))
    assert node.give(ProcessExited("lrmd", 7, "ended")) == [StartProcess("lrmd")]


def test_new_lrmd_must_report_its_own_state() -> None:
    node = Node()
    node.give(Begin())
    node.attach("lrmd")
    node.give(ExecutorReported(EMPTY))
    node.die("lrmd")
    node.attach("lrmd")
    node.attach("crmd")
    assert not node.core.ready


def test_clean_shutdown() -> None:
    node = running()
    node.give(ExecutorReported(BUSY))
    assert node.give(StopNodeAsked("stop")) == [ToController(StopRequested("stop"))]
    assert node.give(ControllerTold(StopReady())) == [TellExecutor(StopEverything("stop"))]
    node.give(ExecutorReported(EMPTY))
    assert node.core.ready
    assert node.die("lrmd", "exit code 0") == [SayGoodbye("stop")]
    assert not node.core.ready
    assert node.die("crmd", "exit code 0") == []


def test_asking_twice_to_stop_changes_nothing() -> None:
    node = running()
    node.give(StopNodeAsked("stop"))
    assert node.give(StopNodeAsked("again")) == []


def test_a_crmd_that_returns_while_the_node_stops_is_asked_again() -> None:
    node = running()
    node.give(StopNodeAsked("stop"))
    assert node.die("crmd") == [StartProcess("crmd")]
    assert node.attach("crmd") == [ToController(StopRequested("stop"))]


def test_lrmd_stops_remaining_resources_if_crmd_does_not_return() -> None:
    node = running()
    node.give(StopNodeAsked("stop"))
    node.die("crmd")
    assert node.wait(5000) == [TellExecutor(StopEverything("stop"))]


def test_lrmd_stops_remaining_resources_if_crmd_is_already_gone() -> None:
    node = running()
    node.die("crmd")
    node.wait(5000)
    assert node.give(StopNodeAsked("stop")) == [TellExecutor(StopEverything("stop"))]


def test_running_crmd_controls_the_shutdown_duration() -> None:
    node = running()
    node.give(StopNodeAsked("stop"))
    assert node.wait(3 * MOVING_MS_MAX) == []
    node.give(ControllerTold(StopReady(("db",))))
    assert node.attach("lrmd") == [TellExecutor(StopEverything("stop", ("db",)))]


def test_system_shutdown_does_not_wait_indefinitely_for_crmd() -> None:
    node = running()
    node.give(ExecutorReported(BUSY))
    node.give(StopNodeAsked("stop"))
    node.wait(MOVING_MS_MAX)
    node.give(StopNodeAsked("the machine goes down", within_ms=25 * 60_000))
    assert node.wait(20 * 60_000 - 1) == []
    node.give(StopNodeAsked("said again, it gives no more time", within_ms=25 * 60_000))
    assert node.wait(1) == [TellExecutor(StopEverything("stop"))]
    assert node.wait(5 * 60_000) == [
        EndHeartbeat(1, "the machine is shutting down, and some resources have not stopped")
    ]


def test_no_leave_is_announced_if_lrmd_exits_with_active_resources() -> None:
    node = running()
    node.give(StopNodeAsked("stop"))
    node.give(ControllerTold(StopReady()))
    node.give(ExecutorReported(BUSY))
    assert node.die("lrmd", "exit code 0") == [StartProcess("lrmd")]
    assert node.attach("lrmd") == [TellExecutor(StopEverything("stop"))]


def test_node_leaves_uncleanly_if_lrmd_keeps_dying_during_stops() -> None:
    node = running()
    node.give(StopNodeAsked("stop"))
    node.give(ControllerTold(StopReady()))
    node.give(ExecutorReported(BUSY))
    effects: list[SupervisorEffect] = []
    for _ in range(3):
        effects += node.die("lrmd")
        node.attach("lrmd")
        node.give(ExecutorReported(BUSY))
    assert [effect for effect in effects if isinstance(effect, EndHeartbeat | SayGoodbye)] == [
        EndHeartbeat(1, "lrmd died 3 times while stopping resources")
    ]


def test_node_leaves_uncleanly_if_resources_cannot_stop() -> None:
    node = running()
    node.give(ExecutorReported(BUSY))
    node.give(StopNodeAsked("stop"))
    node.give(ControllerTold(StopReady()))
    assert node.wait(20 * 60_000) == [EndHeartbeat(1, "lrmd did not stop all resources in time")]


def test_child_and_shutdown_states_have_descriptions() -> None:
    node = running()
    assert node.core.processes == (("lrmd", "running (pid 101)"), ("crmd", "running (pid 102)"))
    node.give(StopNodeAsked("stop"))
    assert node.core.processes[0] == ("node", "moving resources away")


def unfenced(*, accompanied: bool = True) -> Node:
    node = running()
    node.give(CompanyChanged(accompanied=accompanied))
    node.give(ControllerTold(StillHere(fencing=False)))
    node.give(ExecutorReported(BUSY))
    return node


def surrendering() -> Node:
    node = unfenced()
    for _ in range(2):
        node.die("crmd")
        node.attach("crmd")
    assert [type(effect) for effect in node.die("crmd")] == [TellExecutor]
    return node


def test_without_fencing_the_node_drains_before_crmd_is_reported_gone() -> None:
    node = surrendering()
    assert node.controller() == "emptying"
    assert node.wait(5000) == []
    node.give(ExecutorReported(EMPTY))
    assert node.controller() == "emptying"
    assert node.die("lrmd", "exit code 0") == [StartProcess("lrmd"), StartProcess("crmd")]
    assert node.controller() == "gone"
    node.attach("lrmd")
    node.attach("crmd")
    assert node.controller() == "up"
    assert node.core.ready


def test_without_fencing_a_timed_out_crmd_is_gone_only_after_draining() -> None:
    node = unfenced()
    node.die("crmd")
    assert [type(effect) for effect in node.wait(5000)] == [TellExecutor]
    assert node.controller() == "emptying"
    node.give(ExecutorReported(EMPTY))
    node.die("lrmd", "exit code 0")
    assert node.controller() == "gone"


def test_crmd_that_returns_during_draining_is_restarted_afterwards() -> None:
    node = unfenced()
    node.die("crmd")
    node.wait(5000)
    assert node.attach("crmd") == [KillProcess("crmd", node.pids["crmd"])]
    assert node.die("crmd") == []
    node.give(ExecutorReported(EMPTY))
    assert node.die("lrmd", "exit code 0") == [StartProcess("lrmd"), StartProcess("crmd")]


def test_drain_request_is_repeated_after_an_lrmd_crash() -> None:
    node = surrendering()
    assert node.die("lrmd") == [StartProcess("lrmd")]
    assert [type(effect) for effect in node.attach("lrmd")] == [TellExecutor]
    assert node.controller() == "emptying"


def test_peers_wait_a_limited_time_for_a_node_that_cannot_drain() -> None:
    node = surrendering()
    effects = node.wait(SURRENDER_MS_MAX)
    assert effects == [StartProcess("crmd")]
    assert node.controller() == "gone"


def test_without_fencing_a_lone_node_keeps_its_resources_until_peers_join() -> None:
    node = unfenced(accompanied=False)
    node.die("crmd")
    assert node.wait(5000) == []
    assert node.controller() == "emptying", "who heard 'gone' would start everything as soon as there is a view"
    assert [type(effect) for effect in node.give(CompanyChanged(accompanied=True))] == [TellExecutor]
    assert node.controller() == "emptying"
    node.give(ExecutorReported(EMPTY))
    node.die("lrmd", "exit code 0")
    assert node.controller() == "gone"


def test_with_fencing_crmd_is_reported_gone_immediately_without_draining() -> None:
    node = running()
    node.give(CompanyChanged(accompanied=True))
    node.give(ControllerTold(StillHere(fencing=True)))
    node.die("crmd")
    assert node.wait(5000) == []
    assert node.controller() == "gone"


def test_stop_during_draining_leaves_cleanly_once_drained() -> None:
    node = surrendering()
    assert [type(effect) for effect in node.give(StopNodeAsked("stop"))] == [TellExecutor]
    node.give(ExecutorReported(EMPTY))
    assert node.die("lrmd", "exit code 0") == [SayGoodbye("stop")]


def test_without_fencing_a_crmd_crash_during_shutdown_delays_failover_until_drained() -> None:
    node = unfenced()
    node.give(StopNodeAsked("stop"))
    node.die("crmd")
    node.wait(5000)
    assert node.controller() == "emptying"
    node.give(ExecutorReported(EMPTY))
    assert node.die("lrmd", "exit code 0") == [SayGoodbye("stop")]


@pytest.mark.parametrize("process", ["crmd", "lrmd"])
def test_fail_fast_panics_only_between_start_and_shutdown(process: ProcessName) -> None:
    assert [type(each) for each in running(fail_fast=True).die(process)] == [Panic]

    starting, stopping = Node(), running(fail_fast=True)
    starting.give(Begin(fail_fast=True))
    starting.run(process)
    stopping.give(StopNodeAsked("test"))
    assert starting.die(process) == stopping.die(process) == [StartProcess(process)]


def test_a_hung_crmd_that_survives_the_kill_is_reported_as_gone() -> None:
    node = running()
    node.give(ControllerTold(StillHere(fencing=True)))
    node.wait(HANG_MS)
    assert node.core.controller == "restarting"
    node.wait(5000)
    assert node.core.controller == "gone"
