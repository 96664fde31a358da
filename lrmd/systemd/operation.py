"""The program that starts, stops, reloads or monitors one systemd unit. Its arguments are `ACTION UNIT [SCRIPT]`.

An umbrella unit is checked through its dependent units, and a unit without a process through its init script. Exit
codes and exit reasons follow OCF. When the executor terminates the program at its timeout, the exit reason names the
state that it was waiting on. The systemd job continues until the following stop cancels it.
"""

import contextlib
import math
import os
import shlex
import signal
import sys
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn

from ipc.agent_classes import KEEP_PARAMETER
from lrmd.classes.systemd import INTERVAL_VARIABLE, TIMEOUT_VARIABLE
from lrmd.classes.systemd_redirect import INIT_D
from lrmd.systemd import drop_in, init_script, journal
from lrmd.systemd.cgroups import Cgroups
from lrmd.systemd.dbus_client import BusUnavailable, Systemd, SystemdRefusal
from lrmd.systemd.leftovers import KEEP_VALUES, Terminator, keeps_processes
from lrmd.systemd.members import Members, members_of
from lrmd.systemd.service_check import ServiceCheck
from lrmd.systemd.unit_states import (
    ScriptStatus,
    UnitRun,
    UnitState,
    UnitVerdict,
    by_script,
    monitored,
    parts_monitored,
    parts_started,
    servers_monitored,
    started,
    stopped,
    was_restarted,
)
from lrmd.unit_advice import REQUEST_VARIABLE, advice_line
from ocf.agent import AgentError, Exit
from ocf.lib import watch
from ocf.lib.http_client import PageError

_AGAIN_S = 0.2
"""The delay between attempts to reach the bus."""
_STOP_AGAIN_S = 1.0
"""The delay before stopping a unit again if it is still running or was restarted."""
_CHECK_AGAIN_S = 0.1
"""The delay between checks while a started unit does not answer yet."""
_PROCESSES_AGAIN_S = 0.1
"""The delay between searches for a stopping resource's processes, whose exit causes no signal from systemd."""
_MOMENT_S = 0.5
"""The time for optional work that begins in the last part of a stop's timeout."""
_PID_FILE_S = 5.0
"""How long a script may report "stopped" for a started unit that has no process."""
_NOT_BY_US = "the unit was started manually or by another unit"
_NOT_THERE = ("NoSuchUnit", "LoadFailed", "InvalidName", "InvalidArgs")


class _TimedOut(BaseException):
    """Raised on SIGTERM, which the executor sends when the operation times out."""


class _Abandoned(BaseException):
    """Raised on SIGALRM, to interrupt optional work."""


@dataclass(frozen=True, slots=True)
class _Service:
    """What a resource's service name currently refers to: a systemd unit, any units that it groups, and any
    corresponding init script.
    """

    unit: str
    """The unit's primary name, with aliases resolved."""
    path: str
    load_state: str
    members: Members
    script: str
    """The path of the init script, if known."""
    is_script: bool
    """Whether the service has only an init script and no native unit."""

    @property
    def needed(self) -> Sequence[str]:
        """For an umbrella unit, the units that must be running."""
        return self.members.needed

    def ask_script(self, state: UnitState) -> ScriptStatus:
        """Run the init script's `status` action if the unit's state does not show whether the service is running.

        Otherwise return `ScriptStatus.NOTHING`.
        """
        if not self.is_script and not (self.script and state.is_empty and not self.needed):
            return ScriptStatus.NOTHING
        return init_script.query_status(self.script, is_masked=self.load_state == "masked")


class _Operation:
    """One resource operation on a systemd unit.

    If D-Bus becomes unavailable, the operation waits and continues once D-Bus is back.
    """

    def __init__(self, name: str, script: str) -> None:
        self._name = name
        self._script = script
        self._service_check = ServiceCheck()
        self._terminator = Terminator(float(os.environ.get(TIMEOUT_VARIABLE, "inf")) / 1000)
        self._keep = os.environ.get(f"OCF_RESKEY_{KEEP_PARAMETER}", "")
        self._stopping: dict[str, None] = {}
        """The units that the stop has found so far. systemd forgets the dependencies of a stopped unit."""
        self._check_deadline = 0.0
        self._check_failure = ""
        self._job = ""
        """The path of the start or reload job, once it is queued."""
        self._ordered: tuple[list[str], float] = [], 0.0
        """The units being started or reloaded, and the time of the request."""
        self.waits_for = "systemd has not answered"
        """The reason to report if the operation times out."""

    def run(self, action: str) -> UnitVerdict:
        """Perform the action. The executor enforces the timeout."""
        try:
            self._service_check = ServiceCheck.from_environment(os.environ)
        except (PageError, ValueError) as error:
            return UnitVerdict(Exit.NOT_CONFIGURED, f"invalid check parameter: {error}")
        if action == "start" and self._keep and self._keep.lower() not in KEEP_VALUES:
            return UnitVerdict(Exit.NOT_CONFIGURED, f"{KEEP_PARAMETER} must be true or false")
        do = {"start": self._start, "stop": self._stop, "monitor": self._monitor, "reload": self._reload}[action]
        while True:
            try:
                with contextlib.closing(Systemd()) as systemd:
                    service = self._service(systemd)
                    _report_advice(systemd, service)
                    return do(systemd, service)
            except BusUnavailable as error:
                self.waits_for = f"cannot reach systemd over the system bus: {error}"
                time.sleep(_AGAIN_S)
            except SystemdRefusal as error:
                if error.name in _NOT_THERE:
                    return UnitVerdict(Exit.OK) if action == "stop" else UnitVerdict(Exit.NOT_INSTALLED, str(error))
                return UnitVerdict(Exit.GENERIC, str(error))

    def with_journal(self, verdict: UnitVerdict) -> UnitVerdict:
        """Append the units' recent journal messages to the exit reason of a failed start or reload."""
        said = journal.recent_messages(*self._ordered) if verdict.exit_code != Exit.OK and self._job else ""
        return UnitVerdict(verdict.exit_code, f"{verdict.reason}; its journal: {said}") if said else verdict

    def _service(self, systemd: Systemd) -> _Service:
        first, *noted = drop_in.recorded_units(self._name) or [self._name]
        path = systemd.load(first)
        unit, load_state = systemd.name(path), systemd.load_state(path)
        members = members_of(systemd, unit, noted)
        if load_state != "loaded":
            is_script = bool(self._script) and load_state == "not-found"
            return _Service(unit, path, load_state, members, self._script, is_script)
        source = systemd.source(path)
        is_script = Path(source).parent in INIT_D
        return _Service(unit, path, load_state, members, source if is_script else self._script, is_script)

    def _monitor(self, systemd: Systemd, service: _Service) -> UnitVerdict:
        follows = False
        pids = _main_pids(systemd, service)  # Read first, so that an exit after the check is not missed.
        while (verdict := self._check_serving(systemd, service)) is None:
            if follows:
                systemd.wait()
            else:
                _follow(systemd, service)  # Then check again, as the state may have changed before subscribing.
                follows = True
        if verdict.exit_code == Exit.OK:
            watch.pids(*(pids if all(pids) and not follows else _main_pids(systemd, service)))
            with contextlib.suppress(OSError, SystemdRefusal):  # The unit is running regardless.
                if not drop_in.is_ours(service.unit):
                    is_enabled = systemd.is_enabled(service.path)
                    verdict = UnitVerdict(Exit.OK, "the unit is enabled in systemd" if is_enabled else _NOT_BY_US)
                self._adopt_running(systemd, service)
        elif verdict.exit_code == Exit.NOT_RUNNING and (remains := self._remains(systemd, service)):
            # After "not running", the cluster could start a second copy without a stop on this node.
            return UnitVerdict(Exit.GENERIC, f"{verdict.reason or 'the unit is not running'}, but {remains}")
        return verdict

    def _remains(self, systemd: Systemd, service: _Service) -> str:
        """Describe the processes or active units of a resource that is not running. Return "" if there are none."""
        if left := self._processes(systemd, [*service.members.units, *self._instances(systemd, service.members)]):
            return _describe_processes(left)
        states = self._states(systemd, service.members.units[1:])
        return ", ".join(f"{unit} is {state}" for unit, state in states.items() if state.is_running)

    def _instances(self, systemd: Systemd, members: Members) -> list[str]:
        """Return the services that handle the connections of the resource's sockets."""
        templates = tuple(each for each in members.templates if not keeps_processes(f"{each}.service", self._keep))
        if not templates:
            return []
        with_cgroup = (unit for unit in Cgroups(systemd.root_cgroup).units if unit.startswith(templates))
        found = {*with_cgroup, *(unit for each in templates for unit in systemd.instances(each))}
        return sorted(unit for unit in found if unit.endswith(".service") and not drop_in.is_there(unit))

    def _processes(self, systemd: Systemd, units: Iterable[str]) -> dict[str, list[int]]:
        """Return the pids of each unit that has processes, unless it may keep them."""
        cgroups = Cgroups(systemd.root_cgroup)
        return {
            unit: pids for unit in units if not keeps_processes(unit, self._keep) and (pids := cgroups.processes(unit))
        }

    def _check_serving(self, systemd: Systemd, service: _Service) -> UnitVerdict | None:
        """Like `_check`, but also run the service check. Return None if it has failed and may still be repeated."""
        states = self._states(systemd, service.members.units)
        runs = _latest_runs(systemd, service)
        if unit := self._restarted_unit(service, states, runs):
            subject = "the unit" if unit == self._name else unit
            return UnitVerdict(Exit.GENERIC, f"{subject} has ended unexpectedly, and systemd restarts it")
        verdict = self._check(systemd, service, states, may_postpone=watch.is_immediate_run())
        if verdict is None or verdict.exit_code != Exit.OK:
            return verdict
        if failure := servers_monitored({unit: states[unit] for unit in service.members.servers if unit in states}):
            return failure
        if drop_in.PAST_THE_CLUSTER not in os.environ:
            drop_in.record_runs(self._name, runs)
        self._check_deadline = self._check_deadline or time.monotonic() + self._service_check.timeout_s
        if self._is_serving(self._check_deadline - time.monotonic()):
            return verdict
        return None if time.monotonic() < self._check_deadline else UnitVerdict(Exit.GENERIC, self.waits_for)

    def _restarted_unit(self, service: _Service, states: Mapping[str, UnitState], runs: Mapping[str, UnitRun]) -> str:
        """Return a unit that systemd has restarted since the resource was last healthy, or ""."""
        # A probe accepts the earlier restarts, so that a unit can be adopted and a failure can be cleaned up.
        is_probe = os.environ.get(INTERVAL_VARIABLE, "0") == "0"
        earlier, since = ({}, 0.0) if is_probe else drop_in.recorded_runs(self._name)
        daemons = (service.unit, *service.needed, *service.members.servers)
        for unit, run in runs.items():
            if was_restarted(states[unit], run, earlier.get(unit)):
                return unit
            # systemd does not count a restart by a socket, by `Upholds=` or by an `OnFailure=` unit.
            if unit in daemons and run != earlier.get(unit, run) and journal.has_crashed(unit, since):
                return unit
        return ""

    def _is_serving(self, limit_s: float) -> bool:
        self.waits_for = self._check_failure or "the unit is active, but its check has not finished"
        problem = self._service_check.problem(limit_s)
        self.waits_for = self._check_failure = f"the unit is active, but its check fails: {problem}"
        if self._service_check.is_configured and drop_in.PAST_THE_CLUSTER not in os.environ:
            drop_in.record_check(self._name, self._service_check.timeout_s, has_passed=not problem)
        return not problem

    def _check(
        self, systemd: Systemd, service: _Service, all_states: Mapping[str, UnitState], *, may_postpone: bool = False
    ) -> UnitVerdict | None:
        """Return the monitor result, or None while the unit is changing state."""
        states = {unit: all_states[unit] for unit in service.needed or [service.unit]}
        if may_postpone and any(_is_changed_deliberately(systemd, *each) for each in states.items()):
            watch.postpone(self.waits_for)
        if watch.is_recurring_run() and any(each.has_job and not each.is_running for each in states.values()):
            return None  # A restart is between its stop and its start.
        if service.needed:
            return parts_monitored(states)
        state = states[service.unit]
        verdict = monitored(state)
        return verdict and (by_script(state, service.script, service.ask_script(state)) or verdict)

    def _adopt_running(self, systemd: Systemd, service: _Service) -> None:
        """Install the cluster's drop-in, which sets the order at system shutdown, for a unit started outside the
        cluster.
        """
        units = [service.unit, *service.needed]
        missing = [each for each in units if not drop_in.is_ours(each)]
        if not missing or service.load_state != "loaded" or drop_in.PAST_THE_CLUSTER in os.environ:
            return
        if systemd.state(systemd.load(drop_in.BEFORE), drop_in.BEFORE).active in ("inactive", "failed"):
            return  # The cluster is not running, so this is a manual check.
        drop_in.record_units(self._name, units)
        for unit in missing:
            drop_in.provide_for_found(unit)
        _reload_if_needed(systemd, units)

    def _start(self, systemd: Systemd, service: _Service) -> UnitVerdict:
        if service.load_state == "not-found" and self._script:
            with drop_in.reload_lock(), contextlib.suppress(SystemdRefusal):
                systemd.reload()  # This generates a unit for a newly installed script.
            service = self._service(systemd)
        runs = self._check(systemd, service, self._states(systemd, service.members.units)) == UnitVerdict(Exit.OK)
        if (refusal := _unusable(service)) is not None:
            return UnitVerdict(Exit.OK) if runs else refusal
        self._install_drop_ins(systemd, service)
        # The reload ran the generators, which may have found more units on a newly mounted disk.
        service = self._service(systemd)
        self._install_drop_ins(systemd, service)
        _follow(systemd, service)
        for unit in (service.unit, *service.needed):
            systemd.ref_unit(unit)  # This also fails the start if a subunit is masked or missing.
        if not self._job:
            states = self._states(systemd, service.members.units)
            for unit in (unit for unit, state in states.items() if state.active == "failed"):
                systemd.reset_failed(unit)  # The cluster decides how often to retry a start.
            self._ordered = [service.unit, *service.needed], time.time()
            is_dead = states[service.unit].is_running and not runs and not service.needed
            self._job = systemd.enqueue_job("RestartUnit" if is_dead else "StartUnit", service.unit)
        while (verdict := self._started(systemd, service)) is None:
            systemd.wait()
        drop_in.record_runs(self._name, _latest_runs(systemd, service))
        return self._confirmed(systemd, service) if verdict.exit_code == Exit.OK else verdict

    def _install_drop_ins(self, systemd: Systemd, service: _Service) -> None:
        units = [service.unit, *service.needed]
        drop_in.record_units(self._name, units)
        for unit in units:
            drop_in.provide(unit)
        _reload_if_needed(systemd, units)

    def _started(self, systemd: Systemd, service: _Service) -> UnitVerdict | None:
        verdict = started(self._state(systemd, service), systemd.job_result(self._job))
        if verdict != UnitVerdict(Exit.OK) or not service.needed:
            return verdict
        return parts_started(self._states(systemd, service.needed))

    def _confirmed(self, systemd: Systemd, service: _Service) -> UnitVerdict:
        """After systemd has started a unit, wait until the init script's `status` also reports the service as running,
        and the service check passes.

        This can take longer, because a daemon may write its pid file late.
        """
        ended_at = time.monotonic()
        while True:
            state = self._state(systemd, service)
            if not state.is_running:
                return started(state, "") or UnitVerdict(Exit.GENERIC, f"the unit is {state}")
            denial = by_script(state, service.script, service.ask_script(state))
            if denial is None:
                if self._is_serving(self._service_check.timeout_s):
                    return UnitVerdict(Exit.OK)
                time.sleep(_CHECK_AGAIN_S)
                continue
            if state.is_empty and time.monotonic() - ended_at > _PID_FILE_S:
                return UnitVerdict(Exit.GENERIC, denial.reason)
            self.waits_for = denial.reason
            systemd.wait()

    def _reload(self, systemd: Systemd, service: _Service) -> UnitVerdict:
        """Reload the unit, or the parts of an umbrella unit, whose own job would not report their failures."""
        parts = [unit for unit, state in self._states(systemd, service.needed).items() if state.is_running]
        units = [unit for unit in parts or [service.unit] if systemd.can_reload(systemd.load(unit))]
        if not units:
            return UnitVerdict(Exit.UNIMPLEMENTED, "the unit does not support reloading")
        _follow(systemd, service)
        for unit in units:
            self._ordered = [unit], time.time()
            self._job = systemd.reload_unit(unit)
            while self._states(systemd, [unit])[unit].has_job or not (result := systemd.job_result(self._job)):
                systemd.wait()
            if result != "done":
                return UnitVerdict(Exit.GENERIC, f"the reload job of {unit} ended with the result '{result}'")
        return UnitVerdict(Exit.OK)

    def _stop(self, systemd: Systemd, service: _Service) -> UnitVerdict:
        released = [self._name, *drop_in.recorded_units(self._name), *service.members.units]
        for unit in released:
            drop_in.remove(unit)
        _follow(systemd, service)
        self._stop_members(systemd, service.members, released)
        # Meanwhile, a socket may have accepted a connection, or the other user of a shared unit may have stopped.
        while self._add_members(systemd, members := self._service(systemd).members):
            self._stop_members(systemd, members, released)
        # The units have stopped. A slow reload must not fail the operation, which would get the node fenced.
        with _abandoned_at(self._terminator.margin_from):
            for unit, state in self._states(systemd, list(self._stopping)).items():
                if state.was_killed:  # systemd can then unload the unit, which saves two reloads in a recovery.
                    with contextlib.suppress(SystemdRefusal):
                        systemd.reset_failed(unit)
            # Reload only now: it is slow, and often unnecessary because systemd unloads many units when they stop.
            _reload_if_needed(systemd, released)
        if service.ask_script(UnitState("inactive")) is ScriptStatus.RUNS:  # It runs outside its unit.
            self.waits_for = f"the unit has stopped, but `{service.script} status` reports that the service is running"
            if not init_script.stop(service.script, is_masked=service.load_state == "masked"):
                return UnitVerdict(Exit.GENERIC, f"{self.waits_for}, and the script's `stop` action failed")
        drop_in.record_units(self._name, ())
        return UnitVerdict(Exit.OK)

    def _add_members(self, systemd: Systemd, members: Members) -> bool:
        """Add units to those that must stop, and return whether any of them is new."""
        known = len(self._stopping)
        self._stopping |= dict.fromkeys([*members.units, *self._instances(systemd, members)])
        return len(self._stopping) > known

    def _stop_members(self, systemd: Systemd, members: Members, released: Sequence[str]) -> None:
        """Stop the units, and wait until their cgroups are empty. `released` are the units that lost their drop-in."""
        self._add_members(systemd, members)
        units = list(self._stopping)
        # A frozen server ignores the stop, and would delay its failover for the whole timeout.
        idle_limit_s = drop_in.failed_check_timeout(self._name)
        ordered_at: dict[str, float] = {}
        while True:
            left = {unit: state for unit, state in self._states(systemd, units).items() if stopped(state) is None}
            processes = self._processes(systemd, units)
            if not left and not processes:
                return
            if not left:
                self._end_leftovers(systemd, units, idle_limit_s)
                continue
            if systemd.is_being_changed(drop_in.BEFORE):
                _reload_if_needed(systemd, released)
            long_ago = time.monotonic() - _STOP_AGAIN_S
            due = [
                unit
                for unit, state in left.items()
                if unit not in ordered_at or (not state.has_job and ordered_at[unit] <= long_ago)
            ]
            for unit in due:
                _request_stop(systemd, unit, is_part=unit != units[0])
                ordered_at[unit] = time.monotonic()
            abandoned = [pid for unit, pids in processes.items() if unit not in left for pid in pids]
            self._terminator.advance([pid for pids in processes.values() for pid in pids], abandoned, idle_limit_s)
            if not due:
                systemd.wait(_PROCESSES_AGAIN_S)

    def _end_leftovers(self, systemd: Systemd, units: Sequence[str], idle_limit_s: float) -> None:
        """Signal the processes of stopped units until they are gone, or until the units' states are due for a check.

        This makes no requests to systemd, which many concurrent stops would overload.
        """
        until = time.monotonic() + _STOP_AGAIN_S
        while time.monotonic() < until and (processes := self._processes(systemd, units)):
            self.waits_for = f"the unit has stopped, but {_describe_processes(processes)}"
            pids = [pid for each in processes.values() for pid in each]
            self._terminator.advance(pids, pids, idle_limit_s)
            time.sleep(_PROCESSES_AGAIN_S)

    def _state(self, systemd: Systemd, service: _Service) -> UnitState:
        state = systemd.state(service.path, service.unit)
        self.waits_for = f"the unit is {state}"
        return state

    def _states(self, systemd: Systemd, units: Sequence[str]) -> dict[str, UnitState]:
        states = {unit: systemd.state(systemd.load(unit), unit) for unit in units}
        self.waits_for = ", ".join(
            f"{'the unit' if unit == self._name else unit} is {state}" for unit, state in states.items()
        )
        return states


def _report_advice(systemd: Systemd, service: _Service) -> None:
    if REQUEST_VARIABLE in os.environ and service.load_state == "loaded":
        limits = {unit: systemd.time_limits(systemd.load(unit), unit) for unit in service.members.units}
        # A start does not wait for the other members, such as a timer's job.
        awaited, own_start = (service.unit, *service.needed), limits[service.unit][0]
        sys.stderr.write(
            advice_line(
                (start if unit in awaited else own_start, stop, phases)
                for unit, (start, stop, phases) in limits.items()
            )
        )


def _latest_runs(systemd: Systemd, service: _Service) -> dict[str, UnitRun]:
    return {unit: systemd.latest_run(systemd.load(unit), unit) for unit in service.members.units}


def _describe_processes(processes: Mapping[str, Sequence[int]]) -> str:
    return "processes remain in " + ", ".join(f"{unit} (pid {pids[0]})" for unit, pids in processes.items())


def _main_pids(systemd: Systemd, service: _Service) -> list[int]:
    paths = {unit: systemd.load(unit) for unit in service.needed} or {service.unit: service.path}
    return [systemd.main_pid(path, unit) for unit, path in paths.items()]


def _is_changed_deliberately(systemd: Systemd, unit: str, state: UnitState) -> bool:
    """Return whether systemd is restarting a unit, or has stopped it on request, as during a package upgrade."""
    if state.has_job or state.active == "activating":
        return True
    if state.is_running or state.is_changing or state.was_killed:
        return False
    # The unit may have been started again while the journal was read.
    return journal.was_stopped_on_request(unit) or systemd.state(systemd.load(unit), unit) != state


def _follow(systemd: Systemd, service: _Service) -> None:
    systemd.subscribe(map(systemd.load, service.members.units))


def _request_stop(systemd: Systemd, unit: str, *, is_part: bool) -> None:
    try:
        systemd.enqueue_job("StopUnit", unit)
    except SystemdRefusal as error:
        # A unit may have gone while others remain. A part with `RefuseManualStop=` stops together with its unit.
        if error.name != "NoSuchUnit" and not is_part:
            raise


def _unusable(service: _Service) -> UnitVerdict | None:
    match service.load_state:
        case "loaded":
            return None
        case "not-found":
            return UnitVerdict(Exit.NOT_INSTALLED, f"there is no unit {service.unit} on this node")
        case "masked":
            return UnitVerdict(
                Exit.GENERIC,
                f"the unit is masked. To allow it to start, run `systemctl unmask {shlex.quote(service.unit)}`",
            )
        case other:
            return UnitVerdict(
                Exit.GENERIC,
                f"systemd cannot load the unit file ({other}). For details, run `systemctl status "
                f"{shlex.quote(service.unit)}`",
            )


def _reload_if_needed(systemd: Systemd, units: Sequence[str]) -> None:
    """Reload systemd if the units' files have changed. Concurrent operations share one reload.

    systemd may refuse because of its rate limit or a full /run. The start or stop then continues anyway.
    """
    if not all(_is_up_to_date(systemd, unit) for unit in units):
        with drop_in.reload_lock(), contextlib.suppress(SystemdRefusal):
            if not all(_is_up_to_date(systemd, unit) for unit in units):
                systemd.reload()


@contextlib.contextmanager
def _abandoned_at(deadline: float) -> Iterator[None]:
    """Leave the block at a monotonic time. If that time has passed, the block gets only a moment."""

    def abandon(_number: int, _frame: object) -> NoReturn:
        raise _Abandoned

    signal.signal(signal.SIGALRM, abandon)
    with contextlib.suppress(_Abandoned):
        try:
            if deadline < math.inf:
                signal.setitimer(signal.ITIMER_REAL, max(deadline - time.monotonic(), _MOMENT_S))
            yield
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0)


def _is_up_to_date(systemd: Systemd, unit: str) -> bool:
    """Return whether systemd has loaded the unit's current files.

    `NeedDaemonReload` misses a drop-in in a new directory, so the list of loaded drop-ins is checked too.
    """
    path = systemd.load(unit)
    is_known = any(Path(file).name == drop_in.NAME for file in systemd.drop_ins(path))
    return is_known == drop_in.is_there(unit) and not systemd.is_outdated(path)


def main(argv: Sequence[str]) -> int:
    """Run the operation that the arguments name."""
    _, action, unit, *script = argv
    signal.signal(signal.SIGTERM, _on_sigterm)
    signal.signal(signal.SIGPIPE, signal.SIG_IGN)  # the bus may go away while it is written to
    operation = _Operation(unit, script[0] if script else "")
    try:
        verdict = operation.with_journal(operation.run(action))
    except _TimedOut:
        verdict = UnitVerdict(Exit.GENERIC, f"{action} timed out: {operation.waits_for}")
    except (AgentError, OSError) as error:
        verdict = UnitVerdict(Exit.GENERIC, str(error))
    if verdict.reason:
        sys.stderr.write(f"ocf-exit-reason:{unit}: {verdict.reason}\n")
    return verdict.exit_code


def _on_sigterm(_number: int, _frame: object) -> NoReturn:
    raise _TimedOut


if __name__ == "__main__":
    sys.exit(main(sys.argv))
