"""The executor's I/O layer, which feeds socket, timer and process events to the core and performs its effects."""

import asyncio
import fcntl
import os
import signal
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import IO, Any, assert_never

import msgspec

from ipc.agent_classes import WITH_PARAMETERS
from ipc.files.node_directories import NodeDirectories
from ipc.immediate_monitor import NOTHING, POSTPONE
from ipc.log.log_file import LogFile, log_line
from ipc.log.record import Note
from ipc.log.rotation import reopen_output
from ipc.log.syslog import FACILITY_VARIABLE, SystemLog
from ipc.supervision import ExecutorState, StopEverything, SupervisorToChild, ViewState
from ipc.system.boot_clock import boot_clock
from ipc.system.dlm import is_locking_suspended
from ipc.system.node_name import local_node_name
from ipc.system.reboot import WATCHDOG_VARIABLE, reboot_machine
from ipc.system.waiting import wait_for
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.transport import unix_sockets
from lrmd.action_types import RELOAD_SERVICE, RELOADS, STONITH
from lrmd.agent_environment import exit_reason
from lrmd.agent_error_output import error_lines, has_failed, mask_parameters
from lrmd.agent_finder import AgentFinder
from lrmd.agent_log_errors import logged_problems, logged_reason
from lrmd.agent_log_relay import AgentLogRelay
from lrmd.agent_metadata import NEED_TRAITS, RELOAD
from lrmd.agent_path import installed_commands, provide_commands
from lrmd.agent_processes import METADATA_BYTES, OUTPUT_BYTES, AgentProcesses, ProcessEnd, signal_group
from lrmd.agent_queries import FIRST_QUERY_ID, ToolQueries, ToolRun
from lrmd.agent_timeouts import DEFAULT_TIMEOUT_MS, is_run_timer
from lrmd.classes.agent_class import AgentNotFound, ImmediateResult, Launch
from lrmd.client_connections import ExecutorClients
from lrmd.containers.manager import TOOL_RUNS, HostedContainers, metadata_key
from lrmd.events import (
    AgentExited,
    AgentNotRun,
    AgentsFound,
    ClearNote,
    CrmdConnected,
    CrmdGone,
    CrmdMessage,
    DropResource,
    Effect,
    EndExecutor,
    Event,
    FindAgents,
    LeftoverGone,
    NoteOperation,
    RebootNode,
    ReportResult,
    SaveHead,
    SaveOrder,
    SaveResource,
    SignalGroup,
    SpawnAgent,
    SupervisorConnected,
    SupervisorGone,
    TargetLost,
    TimerFiredWithoutLocks,
    ToSupervisor,
    ViewChanged,
    WatchTargets,
)
from lrmd.executor import Executor
from lrmd.exit_code_mapping import to_ocf
from lrmd.failed_service_logs import log_command, read_log, whole_lines
from lrmd.messages import AgentName, AgentTraits, ControllerToExecutor, OcfExit, Operation, OperationStatus
from lrmd.metadata_cache import LIMIT_S, MetadataCache, is_metadata_run
from lrmd.saved_secrets import SavedSecrets
from lrmd.saved_state_files import RunDirectory
from lrmd.supervisor_link import SupervisorLink
from lrmd.systemd import start_permits
from lrmd.target_watcher import TargetWatcher
from lrmd.unit_advice import request_advice, split_advice
from lrmd.watch_lines import request_watch_lines, split_watch_lines
from ocf.lib import process_table

LOCK_S = 0.2
"""How long to wait for lrmd.lock. A supervisor that tests the lock holds it briefly."""
TICK_S = 1.0
_CONTAINER_EXITED = "the container has exited"

EXIT_LOCKED = 75
"""Another executor holds this run directory (EX_TEMPFAIL)."""


class ExecutorDaemon:
    """The executor daemon. It handles events one at a time, in order of arrival."""

    def __init__(self, directories: NodeDirectories, environ: Mapping[str, str]) -> None:
        """Create the executor daemon.

        The worker process that launches agents is started first, so that it initialises while the rest is being set up.
        """
        self._output = LogFile()
        self._node_name = local_node_name()
        self._system_log = SystemLog("lrmd", environ.get(FACILITY_VARIABLE, ""))
        self._processes = AgentProcesses(self._begun, self._agent_ended, self._agent_lost)
        self._processes.start_worker()
        self._directories = directories
        self._environ = environ
        self._core = Executor()
        self._run = RunDirectory(directories, self._log)
        commands = provide_commands(directories.run / "commands", installed_commands())
        self._finder = AgentFinder(directories, commands, environ)
        self._finder.provide_state_directory()
        self._agent_log = AgentLogRelay(directories.run, self._finder.base)
        self._secrets = SavedSecrets(self._finder, self._run)
        self._questions = ToolQueries(
            self._finder, self._begin_question, self._end_question, may_change_user=os.geteuid() == 0
        )
        self._clients = ExecutorClients(
            self._on_controller_message, self._controller_changed, self._questions, self._log
        )
        self._supervisor = SupervisorLink(directories, self._on_supervisor_message, self._supervisor_changed)
        self._traits = MetadataCache(self._ask_for_traits, self._no_traits)
        self._containers = HostedContainers(
            directories,
            self._finder.base,
            self._processes,
            self._signal,
            lambda name: self._handle(TargetLost(name, _CONTAINER_EXITED)),
        )
        self._watcher = TargetWatcher(self._handle, self._log)
        self._behind: dict[int, list[Callable[[], None]]] = {}
        """Callbacks that deliver results from inside a container, keyed by the container monitor that they wait for."""
        self._log_readers: set[asyncio.Task[str]] = set()
        self._timers: dict[str, asyncio.TimerHandle] = {}
        self._noted: dict[int, NoteOperation] = {}
        """The operations in flight, keyed by run id."""
        self._groups: dict[int, int] = {}
        """The process group of each operation in flight, keyed by run id."""
        self._early_signals: dict[int, int] = {}
        """Signals requested before the run's pid was known, keyed by run id."""
        self._signalled: set[int] = set()
        """The ids of the runs in flight whose process group was signalled."""
        self._queue: deque[Event] = deque()
        self._handling = False
        self._ended: asyncio.Future[int] | None = None

    async def serve(self, *, stop_all: bool = False) -> int:
        """Run the executor until it decides to exit or a signal ends it, and return the exit code.

        With `stop_all`, only stop all resources, without connecting to the heartbeat daemon.
        """
        loop = asyncio.get_running_loop()
        self._ended = loop.create_future()
        loop.set_exception_handler(self._crashed)
        self._processes.attach(loop)
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._end, 0)
        loop.add_signal_handler(signal.SIGHUP, self._reopen_logs)
        recovered, alive = self._run.load()
        self._secrets.load()
        for run_id, pid in alive.items():
            self._groups[run_id] = pid
        self._containers.resume(recovered.active_order)
        self._handle(recovered)
        for run_id, pid in alive.items():
            self._watch(run_id, pid, self._leftover_gone)
        self._tick()
        server = await unix_sockets.serve(self._directories.lrmd_socket, self._clients.serve)
        supervisor = asyncio.create_task(self._stop_all() if stop_all else self._supervisor.follow())
        supervisor.add_done_callback(self._link_ended)
        try:
            return await self._ended
        finally:
            supervisor.cancel()
            server.close()
            self._kill_unrecorded()
            self._processes.close()
            self._run.catch_up()
            self._agent_log.flush()
            self._output.flush()

    def _tick(self) -> None:
        self._run.catch_up()
        self._agent_log.copy()
        asyncio.get_running_loop().call_later(TICK_S, self._tick)

    async def _stop_all(self) -> None:
        self._handle(StopEverything("the previous executor and its supervisor have died"))

    def _reopen_logs(self) -> None:
        """Reopen the log file after log rotation."""
        reopen_output()
        self._agent_log.reopen()
        self._processes.reopen_logs()

    def _link_ended(self, task: asyncio.Task[None]) -> None:
        """Make the executor exit if the asyncio task that talks to the heartbeat daemon has raised an exception.

        Such an exception is a bug. The heartbeat daemon then starts a new executor.
        """
        error = None if task.cancelled() else task.exception()
        if error is not None and self._ended is not None and not self._ended.done():
            self._ended.set_exception(error)

    def _crashed(self, _loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Make the executor exit after an uncaught exception in an event loop callback.

        An event may have been only partly handled, so a new executor must recover from the saved state.
        """
        error = context.get("exception") or RuntimeError(context["message"])
        if isinstance(error, OSError) and "socket" in context:
            return  # Accepting a connection failed, and asyncio retries it.
        if self._ended is not None and not self._ended.done():
            self._ended.set_exception(error)

    # events

    def _handle(self, event: Event) -> None:
        self._queue.append(event)
        if self._handling:
            return  # An effect raised this event. It is handled after the remaining effects.
        self._handling = True
        try:
            while self._queue:
                for effect in self._core.handle(self._queue.popleft(), boot_clock()):
                    self._perform(effect)
        finally:
            self._handling = False

    def _on_controller_message(self, message: ControllerToExecutor) -> None:
        self._handle(CrmdMessage(message))

    def _controller_changed(self, *, connected: bool) -> None:
        self._handle(CrmdConnected() if connected else CrmdGone())

    def _on_supervisor_message(self, message: SupervisorToChild) -> None:
        match message:
            case ViewState():
                self._handle(ViewChanged(message))
            case StopEverything():
                self._handle(message)

    def _supervisor_changed(self, *, connected: bool) -> None:
        self._handle(SupervisorConnected() if connected else SupervisorGone())

    def _begun(self, run_id: int, pid: int) -> None:
        """Record the pid of a new agent process before it is allowed to run."""
        self._groups[run_id] = pid
        if run_id < FIRST_QUERY_ID:
            self._run.record_pid(run_id, pid)
        if (number := self._early_signals.pop(run_id, None)) is not None:
            signal_group(pid, number)

    def _release_run(self, run_id: int) -> None:
        """Forget an agent process that has finished, so that the executor sends it no further signals."""
        self._groups.pop(run_id, None)
        self._early_signals.pop(run_id, None)
        self._processes.release_run(run_id, signalled=run_id in self._signalled)
        self._signalled.discard(run_id)

    def _agent_ended(self, end: ProcessEnd) -> None:
        """Handle the exit of an agent's main process."""
        self._agent_log.copy()
        if end.run_id >= FIRST_QUERY_ID:
            self._release_run(end.run_id)
            if is_metadata_run(end.run_id):
                self._traits.ended(end.run_id, end.exit_code or end.signal, end.output)
            elif end.run_id in TOOL_RUNS:
                self._containers.tool_ended(end)
            else:
                self._questions.ended(end)
            return
        operation = self._noted[end.run_id].operation
        exit_code = end.exit_code
        if operation.resource:
            exit_code = to_ocf(
                end.standard or operation.agent.standard, operation.action, exit_code, end.output, end.errors
            )
        errors, watch_lines = split_watch_lines(end.errors, operation)
        errors, advice = split_advice(errors, end.standard or operation.agent.standard)
        if self._containers.is_hosted(operation.resource):
            watch_lines = (NOTHING,)  # `HostedContainers` already holds the pidfd of its init process.
        event = AgentExited(
            run_id=end.run_id,
            exit_code=exit_code,
            signal=end.signal,
            output=end.output if _is_read_whole(operation) else end.output[-OUTPUT_BYTES:],
            errors=errors,
            exit_reason=exit_reason(end.errors) or self._logged_reason(end, operation, exit_code),
            exec_ms=end.exec_ms,
            started_at=end.started_at,
            ended_at=end.ended_at,
            traits=None if advice is None else AgentTraits(advice=advice),
            watch_lines=watch_lines,
        )
        if operation.container and self._waits_for_container(event, operation):
            return
        if operation.container and (warning := self._containers.seccomp_warning(operation.container)):
            self._log(warning)
        if operation.resource and POSTPONE not in watch_lines and (end.signal or has_failed(operation, exit_code)):
            self._handle_failure(event, operation)
        else:
            self._handle_result(event, operation)

    def _handle_failure(self, event: AgentExited, operation: Operation) -> None:
        """Collect the error output of a failed operation, then pass the result to the executor's state machine."""
        pid = self._groups.get(event.run_id, 0)
        sources = [whole_lines(text, OUTPUT_BYTES) for text in (event.output, event.errors)]
        if not operation.container:
            sources.append(logged_problems(self._finder.base.get("HA_LOGFILE", ""), pid))
        command = log_command(operation, pid, self._environ)
        if not command:
            self._handle_result(event, operation, sources)
            return
        give: Callable[[], None] = partial(self._handle_result, event, operation, sources)
        was_killed = event.run_id in self._signalled
        if not was_killed:  # waiting must not turn the failure into a timeout
            give = _once_with_deadline(event, operation, give, percent=90)

        def log_read(task: asyncio.Task[str]) -> None:
            self._log_readers.discard(task)
            if not task.cancelled():
                sources.append(task.result())
                give()

        reader = asyncio.create_task(read_log(command, self._finder.base, was_killed=was_killed))
        self._log_readers.add(reader)
        reader.add_done_callback(log_read)

    def _waits_for_container(self, event: AgentExited, operation: Operation) -> bool:
        """Hold back the result of an operation that ran in a container which has died, until the monitor of the
        container resource has finished.

        Return whether the result was held back. The DC must learn of the container's failure first. Otherwise it would
        blame the resource inside, and try to restart it in the dead container.
        """
        if self._containers.watch(operation.container):
            return False
        self._handle(TargetLost(operation.container, _CONTAINER_EXITED, is_awaited=True))
        runs = (each for each in self._noted.values() if each.operation.resource == operation.container)
        monitor = next((each.run_id for each in runs if each.operation.interval_ms), None)
        if monitor is None:
            return False
        self._groups.pop(event.run_id, None)
        self._behind.setdefault(monitor, []).append(_once_with_deadline(event, operation, lambda: self._handle(event)))
        return True

    def _logged_reason(self, end: ProcessEnd, operation: Operation, exit_code: int) -> str:
        pid = self._groups.get(end.run_id, 0)
        return logged_reason(
            self._finder.base.get("HA_LOGFILE", ""), pid, operation, exit_code, too_late=end.run_id in self._signalled
        )

    def _handle_result(self, event: AgentExited, operation: Operation, sources: Sequence[str] = ()) -> None:
        """Pass an agent's result to the executor's state machine.

        If the history entry needs the agent's meta-data, wait briefly for it first. `sources` is the agent's raw error
        output. Secrets in it are masked here, including the parameters that the meta-data marks as private.
        """
        agent = metadata_key(operation)
        note = self._noted.get(event.run_id)
        stashed = self._secrets.values_of(note) if note is not None else []

        def on_loaded() -> None:
            traits = self._traits.traits(agent)
            lines = error_lines(sources, operation, traits) if sources else ()
            recorded = traits if _needs_traits(operation) else event.traits
            # The output of a failure is logged, and supplies the exit reason if the agent gave none.
            texts = {"output": event.output, "errors": event.errors} if sources else {}
            texts["exit_reason"] = event.exit_reason
            masked = {name: mask_parameters(text, operation, traits, stashed) for name, text in texts.items() if text}
            self._handle(msgspec.structs.replace(event, traits=recorded, error_lines=lines, **masked))

        if not _needs_traits(operation):
            on_loaded()
        elif not self._traits.when_fetched(agent, give := _once_with_deadline(event, operation, on_loaded)):
            give()

    def _agent_lost(self, run_id: int, pid: int, reason: str) -> None:
        """Handle an agent whose exit status is unavailable.

        The executor's state machine is notified once the agent's process has exited.
        """
        if is_metadata_run(run_id):
            self._traits.lost(run_id, reason)
            return
        if run_id in TOOL_RUNS:
            self._containers.tool_lost(run_id, reason)
            return
        if run_id >= FIRST_QUERY_ID:
            self._questions.lost(run_id, reason)
            return
        code = OcfExit.UNKNOWN if pid else OcfExit.GENERIC

        def event(run_id: int) -> Event:
            return AgentNotRun(run_id, code, OperationStatus.ERROR, reason, int(time.time()), is_lost=bool(pid))

        if pid:
            self._watch(run_id, pid, event)
        else:
            self._handle(event(run_id))

    def _leftover_gone(self, run_id: int) -> Event:
        return LeftoverGone(run_id, int(time.time()))

    def _watch(self, run_id: int, pid: int, event: Callable[[int], Event]) -> None:
        """Pass `event` to the executor's state machine when the process `pid` exits.

        This is for processes that are not children of the executor.
        """
        loop = asyncio.get_running_loop()
        descriptor = process_table.open_pidfd(pid)
        if descriptor is None:
            loop.call_soon(lambda: self._handle(event(run_id)))
            return
        if not self._run.is_leader_alive(run_id, pid):
            os.close(descriptor)  # The pid was reused by another process.
            loop.call_soon(lambda: self._handle(event(run_id)))
            return

        def gone() -> None:
            loop.remove_reader(descriptor)
            os.close(descriptor)
            self._handle(event(run_id))

        loop.add_reader(descriptor, gone)

    # effects

    def _perform(self, effect: Effect) -> None:
        match effect:
            case SpawnAgent():
                self._spawn(effect)
            case NoteOperation():
                self._noted[effect.run_id] = effect
                self._run.record_operation(effect)
            case ClearNote():
                if (note := self._noted.pop(effect.run_id, None)) is not None:
                    self._secrets.ended(note)
                self._release_run(effect.run_id)
                self._run.clear_operation(effect.run_id)
                for give in self._behind.pop(effect.run_id, ()):
                    give()
            case SignalGroup():
                self._signal(effect)
            case ReportResult():
                self._clients.report(effect.message)
            case SetTimer():
                self._set_timer(effect)
            case CancelTimer():
                self._cancel_timer(effect.name)
            case SaveResource():
                self._run.save_resource(effect.record)
                self._secrets.saved(effect.record)
            case DropResource():
                self._run.drop_resource(effect.resource)
                self._secrets.dropped(effect.resource)
            case SaveHead():
                self._run.save_head(effect.head)
            case SaveOrder():
                self._run.save_order(effect.active_order)
                self._containers.set_active(effect.active_order)
            case WatchTargets():
                self._watcher.watch(effect.resource, effect.targets)
            case FindAgents():
                names = self._finder.find(effect.standard, effect.provider)
                self._handle(AgentsFound(effect.request, names))
            case ToSupervisor():
                self._send_to_supervisor(effect.message)
            case RebootNode():
                self._reboot(effect.reason)
            case Note():
                self._log(effect)
            case EndExecutor():
                self._run.mark_finished()
                self._log(
                    Note("notice", "executor.exit", f"The executor is exiting: {effect.reason}", {"code": effect.code})
                )
                self._end(effect.code)
            case _:
                assert_never(effect)

    def _spawn(self, effect: SpawnAgent) -> None:
        operation = effect.operation
        if _fetches_metadata(operation):
            self._fetch_metadata(operation)
        # The name of the reload action comes from the agent's meta-data.
        is_reload = operation.agent.standard == "ocf" and operation.action in (*RELOADS, RELOAD_SERVICE)
        if not (is_reload and self._traits.when_fetched(metadata_key(operation), lambda: self._launch(effect))):
            self._launch(effect)

    def _launch(self, effect: SpawnAgent) -> None:
        now = int(time.time())
        operation = effect.operation
        if operation.agent.standard == "ocf" and operation.action in RELOADS:
            action = self._traits.reload_action(metadata_key(operation)) or RELOAD
            operation = msgspec.structs.replace(operation, action=action)
        try:
            if operation.action == RELOAD_SERVICE:
                self._require_reload_action(operation)
                operation = msgspec.structs.replace(operation, action="reload")
            operation = self._secrets.fill(self._noted[effect.run_id], operation, effect.secrets_since)
            prepared = self._prepare(self._containers.with_mounts(operation))
            start_permits.before_operation(operation)
            if isinstance(prepared, ImmediateResult):
                answer = AgentExited(
                    effect.run_id, prepared.exit_code, output=prepared.output, started_at=now, ended_at=now
                )
                self._handle(answer)
                return
            launch = request_advice(request_watch_lines(prepared, operation))
            self._processes.spawn(effect.run_id, launch, _output_bytes(operation))
        except AgentNotFound as error:
            self._handle(AgentNotRun(effect.run_id, error.exit_code, error.status, str(error), now))
        except OSError as error:
            reason = f"the agent could not be started: {error.strerror}"
            self._handle(AgentNotRun(effect.run_id, OcfExit.GENERIC, OperationStatus.ERROR, reason, now))

    def _require_reload_action(self, operation: Operation) -> None:
        """Raise `AgentNotFound` for an OCF agent that does not advertise `reload`. It might ignore the action."""
        supported = operation.agent.standard != "ocf" or self._traits.reloads_service(metadata_key(operation))
        if supported is None:
            raise AgentNotFound(operation.agent, "the agent's meta-data could not be read", OcfExit.GENERIC)
        if not supported:
            raise AgentNotFound(operation.agent, "the agent has no reload action", OcfExit.UNIMPLEMENTED)

    def _prepare(self, operation: Operation) -> Launch | ImmediateResult:
        self._agent_log.set_enabled(not self._run.is_outdated)
        return self._containers.launch(operation) if operation.container else self._finder.prepare(operation)

    def _fetch_metadata(self, operation: Operation) -> None:
        """Start reading the agent's meta-data in parallel with its operation, unless it is cached."""
        agent, container = metadata_key(operation), operation.container
        if container and operation.action == "start":
            self._traits.forget(agent)  # The container's image may have changed.
        try:
            question = Operation("", operation.agent, "meta-data", 0, int(LIMIT_S * 1000), {}, container=container)
            launch = self._prepare(question)
        except AgentNotFound:
            return  # The operation's own result reports this.
        assert isinstance(launch, Launch), f"meta-data of {agent} needs a process"
        if run_id := self._traits.fetch(agent, launch):
            asyncio.get_running_loop().call_later(LIMIT_S, self._traits_overdue, run_id)

    def _ask_for_traits(self, run_id: int, launch: Launch) -> None:
        self._processes.spawn(run_id, launch, METADATA_BYTES)

    def _traits_overdue(self, run_id: int) -> None:
        """Kill a meta-data action that is still running at its timeout."""
        if self._traits.is_pending(run_id):
            self._signal(SignalGroup(run_id, signal.SIGKILL))
            self._traits.lost(run_id, f"the meta-data action timed out after {LIMIT_S:g} s")

    def _begin_question(self, run: ToolRun) -> Callable[[], None]:
        self._processes.spawn(run.run_id, run.launch, run.output_bytes, run.user)
        clock = asyncio.get_running_loop().call_later(run.timeout_ms / 1000, self._questions.overdue, run.run_id)
        return clock.cancel

    def _end_question(self, run_id: int) -> None:
        self._signal(SignalGroup(run_id, signal.SIGKILL))

    def _kill_unrecorded(self) -> None:
        """Before the executor exits, kill the agent processes that it has not recorded on disk.

        A restarted executor would not know about them.
        """
        for run_id, pid in self._groups.items():
            if run_id >= FIRST_QUERY_ID:
                signal_group(pid, signal.SIGKILL)

    def _no_traits(self, agent: AgentName, reason: str) -> None:
        text = f"{agent}: {reason}. Without meta-data, any parameter change restarts the resources that use this agent"
        self._log(Note("warning", "agent.metadata", text))

    def _signal(self, effect: SignalGroup) -> None:
        self._signalled.add(effect.run_id)
        pid = self._groups.get(effect.run_id)
        if pid is None:
            self._early_signals[effect.run_id] = effect.signal
        else:
            signal_group(pid, effect.signal)

    def _set_timer(self, effect: SetTimer) -> None:
        self._cancel_timer(effect.name)
        delay_s = max(0, effect.at - boot_clock()) / 1000
        loop = asyncio.get_running_loop()
        self._timers[effect.name] = loop.call_later(delay_s, self._timer_fired, effect)

    def _timer_fired(self, effect: SetTimer) -> None:
        if boot_clock() < effect.at:
            self._set_timer(effect)  # the loop's clock rounds down
            return
        self._timers.pop(effect.name, None)
        lacks_locks = is_run_timer(effect.name) and is_locking_suspended()
        self._handle(TimerFiredWithoutLocks(effect.name) if lacks_locks else TimerFired(effect.name))

    def _cancel_timer(self, name: str) -> None:
        if (timer := self._timers.pop(name, None)) is not None:
            timer.cancel()

    def _send_to_supervisor(self, state: ExecutorState) -> None:
        self._supervisor.send(state)

    def _reboot(self, reason: str) -> None:
        device = self._environ.get(WATCHDOG_VARIABLE)
        if not device:
            text = f"This node must be rebooted, but no watchdog is armed. Reboot it manually. Reason: {reason}"
            self._log(Note("critical", "node.unclean", text))
            return
        self._log(Note("critical", "node.reboot", f"Rebooting this node: {reason}", {"watchdog": device}))
        self._output.flush_before_reset()
        refused = reboot_machine()
        self._log(Note("critical", "node.not_rebooted", f"This node could not be rebooted: {refused}"))

    def _end(self, code: int) -> None:
        if self._ended is not None and not self._ended.done():
            self._ended.set_result(code)

    def _log(self, note: Note) -> None:
        self._system_log.send(self._node_name, note)
        self._output.write(log_line(self._node_name, "lrmd", note))


def _once_with_deadline(
    event: AgentExited, operation: Operation, then: Callable[[], None], percent: int = 50
) -> Callable[[], None]:
    """Return a callback that runs `then`, and set a timer to run `then` anyway once `percent` percent of the
    operation's timeout has passed.

    Whichever comes first takes effect, so `then` runs only once.
    """
    limit: list[asyncio.TimerHandle] = []

    def once() -> None:
        if limit:
            limit.pop().cancel()
            then()

    left_ms = max(0, (operation.timeout_ms or DEFAULT_TIMEOUT_MS) * percent // 100 - event.exec_ms)
    limit.append(asyncio.get_running_loop().call_later(left_ms / 1000, once))
    return once


def _is_read_whole(operation: Operation) -> bool:
    """Return whether the complete output is needed: for meta-data, and for fence agent replies such as node lists."""
    asked = operation.agent.standard == "stonith" and not operation.resource
    return asked or operation.action in ("meta-data", "metadata")


def _output_bytes(operation: Operation) -> int:
    """Return how many bytes of an agent's output to keep.

    Heartbeat version 1 scripts get a higher limit, because the resource's status is parsed from their output.
    """
    return METADATA_BYTES if _is_read_whole(operation) or operation.agent.standard == "heartbeat" else OUTPUT_BYTES


def _needs_traits(operation: Operation) -> bool:
    """Return whether the operation's history entry lists the agent's non-reloadable and private parameters."""
    return bool(operation.resource and operation.agent.standard in WITH_PARAMETERS and operation.action in NEED_TRAITS)


def _fetches_metadata(operation: Operation) -> bool:
    """Return whether to run the agent's meta-data action in parallel with this operation.

    For a fence device, this is done only on start, because probing a fence device must not run its agent.
    """
    is_device = operation.agent.standard == STONITH
    return _needs_traits(operation) and not operation.interval_ms and (not is_device or operation.action == "start")


def take_lock(directories: NodeDirectories) -> IO[str] | None:
    """Lock lrmd.lock for as long as the returned file is open.

    Return None if another executor holds the lock. A restarted heartbeat daemon uses the lock to detect that an earlier
    executor is still running. Agents do not inherit the lock, because the services that they start could hold it after
    the executor has exited.
    """
    directories.run.mkdir(parents=True, exist_ok=True)
    lock = open(directories.run / "lrmd.lock", "a", encoding="ascii")  # noqa: SIM115

    def is_locked() -> bool:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            return False
        return True

    if not wait_for(is_locked, LOCK_S, 0.05):
        lock.close()
        return None
    lock.truncate(0)
    lock.write(f"{os.getpid()}\n")
    lock.flush()
    return lock
