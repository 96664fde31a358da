"""The controller daemon, which connects the core to sockets, files, clocks and the scheduler process.

It passes events to `Controller.handle` and performs the returned effects. It makes no cluster decisions. Background
tasks, such as the haresources import, use ordinary client requests.
"""

import asyncio
import fcntl
import os
import random
import signal
import traceback
import uuid
from collections.abc import AsyncIterator, Coroutine
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from io import FileIO
from pathlib import Path
from typing import Any, assert_never

from msgspec.structs import replace

from cib.access.acls import Subject, acls_apply, restrictions_for
from cib.access.user_permission_summary import Part
from cib.configuration import cluster_options
from cib.errors import CibError
from cib.operations import read
from cib.replica import Replica, ReplicaSettings
from cib.replication.background_validation import Examine, PatchCopy, ReadDocument, TryOut
from cib.replication.events import Diverged, Persist, SaveCommitMark
from cib.requests import Request
from cib.schema import separate_validator, validate
from cib.store import Store, reason_of
from crmd.alerts.dispatcher import AlertDispatcher
from crmd.classic_import.importer import IMPORT_CLIENT, HaresourcesImporter
from crmd.controller import Controller
from crmd.corosync_conf import CorosyncConf
from crmd.daemon.booth_renewals import BOOTH_CLIENT, record_missed_renewals
from crmd.daemon.cib_persistence import Persistence
from crmd.daemon.cib_validation_thread import ValidationThread
from crmd.daemon.cli_server_process import ToolsProcess
from crmd.daemon.daily_fencing_check import CHECK_CLIENT, DailyFencingCheck
from crmd.daemon.drill_rollback import UNDO_CLIENT, DrillUndo
from crmd.daemon.event_loop import EventPump
from crmd.daemon.guard_distribution import GuardDistribution
from crmd.daemon.guard_keeper import GuardKeeper
from crmd.daemon.health_monitor import HealthMonitor
from crmd.daemon.live_edit_monitor import EDITS_CLIENT, monitor_live_edits
from crmd.daemon.nightly_drill import DRILL_CLIENT, NightlyDrill
from crmd.daemon.node_tasks import NodeTasks
from crmd.daemon.power_off_file import load_power_off_times, save_power_off_times
from crmd.daemon.reconnecting_client import ReconnectingClient
from crmd.daemon.remote_node_links import RemoteNodeLinks
from crmd.daemon.sbd_watch import SbdWatch
from crmd.daemon.scheduler_input_files import InputFiles
from crmd.daemon.scheduler_input_writer import InputWriter
from crmd.daemon.scheduler_process import SchedulerProcess
from crmd.daemon.secret_replication import SECRETS_CLIENT, SecretReplication
from crmd.daemon.unclean_stop import may_hold_live_edit
from crmd.events import (
    CibPatched,
    CibReplaced,
    ClientAsked,
    CloseLink,
    ControllerSettings,
    Effect,
    Event,
    ExecutorConnected,
    ExecutorGone,
    FencingRecorded,
    FromExecutor,
    FromHeartbeat,
    HeartbeatGone,
    KeepInput,
    NodeTaskDone,
    OpenLink,
    OverLink,
    RunNodeTask,
    SavePowerOffTimes,
    StateChanged,
    ToClient,
    ToExecutor,
    ToHeartbeat,
    ToPolicyEngine,
)
from crmd.health_report import EXPIRE_HEALTH, READ_HEALTH
from crmd.incidents.storage import DIRECTORY as INCIDENTS
from crmd.incidents.storage import IncidentFiles
from crmd.incidents.tracker import IncidentTracker
from crmd.log import NoteLog
from crmd.messages import ClientRequest, Failed, InspectNode, ReadIncidents
from crmd.pacemaker_cib_mirror import open_store
from crmd.peer_messages import StartStateSettled
from crmd.remote_access.certificate_fetch import AuthorityFetch
from crmd.remote_access.proxy_supervisor import RemotePort
from crmd.request_origin import Requester
from crmd.secret_sync.messages import TOPIC as SECRETS_TOPIC
from crmd.serving.api import ClientApi
from crmd.serving.cib_secret_masking import MaskedCib
from crmd.serving.cluster_summary import outline
from crmd.serving.file_descriptor_limit import connections_that_fit, is_shortage
from heartbeat.client import HeartbeatClient, ask_status
from heartbeat.messages import (
    ControllerToHeartbeat,
    HeartbeatToController,
    SettingsChanged,
    StopReady,
    StopRequested,
    Welcome,
)
from heartbeat.status_query import current_view
from ipc import exit_codes, node_options
from ipc.files.background_writer import BackgroundWriter
from ipc.files.node_directories import NodeDirectories
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Note
from ipc.log.rotation import follow_rotation, reopen_output
from ipc.size_limits import DOCUMENT_VARIABLE, limits_of
from ipc.system.boot_clock import boot_clock
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer
from ipc.transport.framing import FrameTooLarge
from lrmd.client import ExecutorClient
from lrmd.messages import ControllerToExecutor, ExecutorToController, Hello
from pengine.local_timezone import process_zone
from stonith.fencer import Fencer

PROCESS = "crmd"
WELCOME_S = 20.0
"""How long to wait for the cluster stack's `Welcome`, without which the controller cannot start."""
MAX_BACKLOG = 10_000
"""The event queue length above which client requests are rejected. Other event sources limit themselves."""
STILL_HERE_S = 1.0
"""The interval between liveness messages to the supervisor."""
THREADS_MAX = 32
"""The size of the thread pool. On a stalled disk, each background task that writes can occupy one thread."""
CLOSE_S = 2.0
"""How long to wait at exit for the CIB store and the background tasks."""


@dataclass(frozen=True, slots=True)
class ControllerContext:
    """The directories, log and CIB store that a controller uses."""

    directories: NodeDirectories
    log: NoteLog
    store: Store


class ControllerDaemon:
    """The running `crmd` daemon, from the moment the cluster stack accepts its connection (`Welcome`) until
    it exits.
    """

    def __init__(self, place: ControllerContext, welcome: Welcome) -> None:
        directories, log = place.directories, place.log
        self._directories = directories
        self._log = log
        self._counted = RateLimitedLog(log.note)
        self._node = welcome.node
        self._end: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._whole_xml: bytes | None = None
        self._parts: dict[str, bytes] = {}
        """The ACL-filtered CIB for each user, cached until the CIB changes."""
        self._leaving = False
        self._heartbeat_gone = False
        inputs = InputFiles(directories.state / "pengine")
        self._writer = BackgroundWriter()
        self._start_state_pending = place.directories.start_state_pending
        self._core = _make_core(place, welcome, inputs.last_number())
        self._alerts = AlertDispatcher(welcome.node, directories, log.note)
        self._pump = EventPump(self._handle, self._perform, current_view=lambda: current_view(directories))
        self._worker = SchedulerProcess(self._whole_document, self._pump.post, log.note)
        self._inputs = InputWriter(inputs, log.note)
        self._decided_at = 0
        """The Unix time that was passed to the last scheduler run."""
        machine = _system_root(directories)
        self._persistence = Persistence(
            place.store, directories.cib, self._pump.post, log.note, self._on_internal_error, machine
        )
        self._validation = ValidationThread(separate_validator(), self._pump.post, self._on_internal_error)
        self._masked = MaskedCib(lambda: self._core.document)
        self._api = ClientApi(
            self,
            self._ask,
            self._persistence.divergences,
            self._request_failed,
            log.note,
            lambda: self._pump.backlog,
            connections_that_fit(log.note),
            lambda: ask_status(directories),
            lambda request: outline(request, self._core.document, self._incidents.seen),
            self._masked,
            write_conditions=lambda: self._core.write_conditions(),
        )
        self._guards = GuardDistribution(welcome.node, lambda: self._core.document, GuardKeeper(directories, log.note))
        self._machines = RemoteNodeLinks(
            directories,
            lambda: self._core.document,
            self._pump.post,
            self._api.serve_machine,
            self._on_internal_error,
            self._guards,
        )
        files = IncidentFiles(directories.state / INCIDENTS)
        self._incidents = IncidentTracker(
            welcome.node, welcome.settings.deadtime_ms, files, self._worker.query, self._alerts.dispatch, log.note
        )
        self._node_tasks = NodeTasks(directories, files, self._pump.post, log.note)
        self._secrets = SecretReplication(
            directories,
            lambda: (self._core.cluster_state(), self._core.document),
            self._pump.post,
            self._send_request,
            log.note,
        )
        self._import = HaresourcesImporter(
            directories,
            welcome.node,
            welcome.nodes,
            lambda request: self._pump.post(ClientAsked(IMPORT_CLIENT, request, program="haresources")),
            log.note,
        )
        self._importing: asyncio.Task[None] | None = None
        self._daily_check = DailyFencingCheck(
            lambda: (self._core.cluster_state(), self._core.document),
            lambda request: self._pump.post(ClientAsked(CHECK_CLIENT, request, asker="the daily check")),
            self._alerts.dispatch,
            log.note,
        )
        self._drill = NightlyDrill(
            directories.state / INCIDENTS,
            lambda: (self._core.cluster_state(), self._core.document),
            lambda request: self._pump.post(ClientAsked(DRILL_CLIENT, request, asker="the nightly drill")),
            self._alerts.dispatch,
            log.note,
        )
        self._health = HealthMonitor(
            lambda: (self._core.cluster_state(), self._core.document),
            self._alerts.wants_health,
            self._alerts.dispatch,
            log.note,
        )
        self._drill_undo = DrillUndo(
            directories,
            lambda: (self._core.cluster_state(), self._core.document),
            lambda request: self._pump.post(ClientAsked(UNDO_CLIENT, request, program=PROCESS)),
            log.note,
        )
        self._sbd = SbdWatch(lambda: self._core.document, self._pump.post)
        self._remote = RemotePort(welcome.node, log.note)
        self._authority = AuthorityFetch(directories.config, log.note)
        has_no_ring = welcome.settings.engine != "corosync"  # With Corosync, corosync.conf is the real configuration.
        deadtime_ms = welcome.settings.deadtime_ms
        self._corosync_conf = CorosyncConf(machine, deadtime_ms, log.note) if machine and has_no_ring else None
        self._tools = ToolsProcess(directories.tools_socket, log.note)
        self._heartbeat: HeartbeatClient | None = None
        self._executor: ReconnectingClient[ControllerToExecutor, ExecutorToController] = ReconnectingClient(
            lambda: ExecutorClient.connect(directories),
            connected=lambda: self._pump.post(ExecutorConnected()),
            received=lambda message: self._pump.post(FromExecutor(message)),
            gone=self._executor_ended,
        )

    async def serve(self, heartbeat: HeartbeatClient, said: HeartbeatMessages, welcome: Welcome) -> int:
        """Run until the controller stops, and return the exit code."""
        self._heartbeat = heartbeat
        self._pump.start()
        self._pump.watch_for_pauses(welcome.settings.deadtime_ms)
        self._pump.post(FromHeartbeat(welcome))
        self._on_cib_changed()
        server = await self._api.listen(self._directories.crmd_socket)
        tasks = [
            self._task(self._listen_to_heartbeat(said)),
            self._task(self._executor.run()),
            self._task(self._worker.run()),
            self._task(self._inputs.run()),
            self._task(self._remote.run()),
            self._task(self._tools.keep()),
            self._task(self._alerts.run()),
            self._task(self._daily_check.run()),
            self._task(self._drill.run()),
            self._task(self._health.run()),
            self._task(self._drill_undo.run()),
            self._task(self._authority.run()),
            self._task(self._incidents.run()),
            self._task(self._secrets.run()),
            self._task(self._guards.run()),
            self._task(self._sbd.run()),
            self._task(monitor_live_edits(self._node, self._persistence, self._core, self._pump.post)),
            self._task(
                record_missed_renewals(
                    lambda: self._core.document,
                    lambda request: self._pump.post(ClientAsked(BOOTH_CLIENT, request, program=PROCESS)),
                    self._log.note,
                )
            ),
            self._task(self._report_liveness()),
            *([self._task(self._corosync_conf.run())] if self._corosync_conf is not None else ()),
        ]
        try:
            return await self._end
        finally:
            self._pump.stop()
            server.close()
            self._validation.close()
            self._node_tasks.close()
            self._machines.close()
            for task in (*tasks, *([self._importing] if self._importing is not None else ())):
                task.cancel()
            try:
                async with asyncio.timeout(CLOSE_S):
                    await self._persistence.close()
                    await asyncio.gather(*tasks, return_exceptions=True)
            except TimeoutError:
                text = f"the controller is exiting although disk writes or workers did not finish within {CLOSE_S:g} s"
                self._log.note(Note("warning", "close.timeout", text))

    # Events

    async def _listen_to_heartbeat(self, said: HeartbeatMessages) -> None:
        async for message in said:
            if isinstance(message, SettingsChanged):
                self._pump.watch_for_pauses(message.settings.deadtime_ms)
                if self._corosync_conf is not None:
                    self._corosync_conf.retime(message.settings.deadtime_ms, self._core.document)
            self._pump.post(FromHeartbeat(message))
        if self._leaving:
            self._finish(exit_codes.OK)
            return
        reason = "the heartbeat daemon on this node died"
        self._log.note(Note("critical", "heartbeat.gone", reason))
        self._heartbeat_gone = True
        # A new heartbeat starts its own controller, so this one exits once all local resources have stopped.
        # HeartbeatGone must come first, because it cancels any earlier stop request.
        self._pump.post(HeartbeatGone())
        self._pump.post(FromHeartbeat(StopRequested(reason)))

    async def _report_liveness(self) -> None:
        """Periodically send a keepalive to the supervising `heartbeat` daemon, to show that the controller's event loop
        is not stuck.

        The current fencing settings are sent with it.
        """
        while True:
            self._send_to_heartbeat(self._core.keepalive())
            await asyncio.sleep(STILL_HERE_S)

    def _executor_ended(self) -> None:
        self._pump.post(ExecutorGone())
        if self._heartbeat_gone:
            # The executor exits by itself only after stopping all resources. A new heartbeat also waits for this
            # process.
            self._finish(exit_codes.OK)

    def _ask(self, client: int, request: ClientRequest, user: str, asker: Requester) -> None:
        if self._pump.backlog > MAX_BACKLOG:
            self._api.answer(client, Failed(request.id, exit_codes.TRY_AGAIN, "the controller is too busy; try again"))
            return
        self._pump.post(ClientAsked(client, request, user, asker.program, asker.describe(self._node)))

    def _handle(self, event: Event, now: Milliseconds) -> list[Effect]:
        effects = self._core.handle(event, now)
        self._secrets.observe(event)
        self._alerts.observe(event, effects, self._core.document, is_dc=self._core.is_dc)
        self._incidents.observe(event, effects, self._core.document, now)
        return effects

    # Effects

    def _perform(self, effect: Effect) -> None:
        match effect:
            case ToHeartbeat(message):
                self._send_to_heartbeat(message)
            case ToExecutor() | OpenLink() | OverLink() | CloseLink():
                self._secrets.hold.put(effect)
            case Persist() | Diverged() | SaveCommitMark():
                self._persistence.put(effect)
            case Examine() | TryOut() | ReadDocument() | PatchCopy():
                self._validation.put(effect)
            case RunNodeTask(request=ReadIncidents(since_ms=wanted)) if wanted in (READ_HEALTH, EXPIRE_HEALTH):
                self._pump.post(NodeTaskDone(effect.sender, effect.number, self._health.answer(wanted)))
            case RunNodeTask(request=InspectNode(topic=topic, question=question)) if topic == SECRETS_TOPIC:
                self._task(self._answer_about_secrets(effect, question))
            case RunNodeTask():
                self._node_tasks.begin(effect)
            case CibPatched(patch, version):
                self._masked.changed()
                self._whole_xml = None
                self._parts.clear()
                self._worker.patched(patch)
                self._api.patched(patch.to_xml, version)
                self._on_cib_changed()
            case CibReplaced():
                self._masked.changed()
                self._machines.replaced()
                self._whole_xml = None
                self._parts.clear()
                self._worker.replaced()
                self._api.replaced()
                self._on_cib_changed()
            case ToPolicyEngine():
                self._decided_at = effect.at
                self._worker.schedule(effect)
            case StartStateSettled():
                self._writer.submit(self._start_state_pending.unlink, "start state")
            case SavePowerOffTimes(records):
                self._writer.submit(lambda: save_power_off_times(self._directories.cib, records), "power-off times")
            case FencingRecorded():
                pass  # Alerts and incidents observe this effect in `_handle`.
            case ToClient(client, reply):
                if client == IMPORT_CLIENT:
                    self._import.on_reply(reply)
                elif client == CHECK_CLIENT:
                    self._daily_check.on_reply(reply)
                elif client == DRILL_CLIENT:
                    self._drill.on_reply(reply)
                elif client == UNDO_CLIENT:
                    self._drill_undo.on_reply(reply)
                elif client == SECRETS_CLIENT:
                    self._secrets.on_reply(reply)
                elif client not in (EDITS_CLIENT, BOOTH_CLIENT):
                    self._api.answer(client, reply)
            case StateChanged(state):
                self._api.state_changed(state)
                self._secrets.state_changed()
                if self._import.is_due(state, self._core.document):
                    self._importing = self._task(
                        self._import.run(lambda: (self._core.cluster_state(), self._core.document))
                    )
            case KeepInput(transition, severity):
                self._health.expire()  # A transition changes where the services run.
                limit = cluster_options(self._core.document).inputs_max
                self._inputs.keep(transition, severity, self._whole_document(), self._decided_at, limit)
            case Note():
                self._log.note(effect)
            case SetTimer() | CancelTimer():
                raise AssertionError(
                    "a request to set or cancel a timer reached the daemon, but the event loop should have handled it"
                )
            case _:
                assert_never(effect)

    def _send_request(self, effect: ToExecutor | OpenLink | OverLink | CloseLink) -> None:
        match effect:
            case ToExecutor(Hello() as hello):
                # lrmd accepts operations from the client with this process name, which the core does not know.
                self._executor.send(replace(hello, client=PROCESS))
            case ToExecutor(message):
                self._executor.send(message)
            case _:
                self._machines.perform(effect)

    async def _answer_about_secrets(self, task: RunNodeTask, question: bytes) -> None:
        self._pump.post(NodeTaskDone(task.sender, task.number, await self._secrets.answer(task.sender, question)))

    def _on_cib_changed(self) -> None:
        """Pass the changed CIB to the components that depend on its settings."""
        self._remote.follow(self._core.document.root.get)
        self._authority.follow(self._core.document)
        self._guards.changed()
        self._sbd.follow(self._core.document)
        if self._corosync_conf is not None:
            self._corosync_conf.follow(self._core.document)

    def _send_to_heartbeat(self, message: ControllerToHeartbeat) -> None:
        if isinstance(message, StopReady):
            self._leaving = True
            if self._heartbeat_gone:
                self._finish(exit_codes.OK)
        assert self._heartbeat is not None
        try:
            self._heartbeat.send(message)
        except FrameTooLarge as error:
            text = (
                f"the CIB is too large to send to the other nodes: {error} (set {DOCUMENT_VARIABLE} to raise the limit)"
            )
            self._log.note(Note("error", "message.too_long", text))

    # CIB access for the client API

    def read(self, query: Request, user: str) -> bytes:
        """Return the XML that matches a query, filtered by the user's ACLs."""
        if query != _EVERYTHING:
            return read(self._core.document, query, Subject.of(user))
        if not self.limits(user):
            return self._whole_document()
        if user not in self._parts:
            self._parts[user] = read(self._core.document, query, Subject.of(user))
        return self._parts[user]

    def limits(self, user: str) -> bool:
        """Return whether ACLs restrict the user."""
        return bool(user) and acls_apply(self._core.document, Subject.of(user))

    def part(self, user: str) -> Part | None:
        """Return a summary of the objects that the user may write, for a user who may read only part of the CIB.

        Return None if the user may read the whole CIB.
        """
        return restrictions_for(self._core.document, Subject.of(user))

    def version(self) -> tuple[int, int, int]:
        """Return the version of the local CIB."""
        version = self._core.document.version
        return (version.admin_epoch, version.epoch, version.num_updates)

    def _whole_document(self) -> bytes:
        """Return the whole CIB as XML, cached until it changes."""
        if self._whole_xml is None:
            self._whole_xml = self._core.document.to_compact_bytes()
        return self._whole_xml

    # Errors and exit

    def _task(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        task.add_done_callback(self._task_ended)
        return task

    def _task_ended(self, task: asyncio.Task[None]) -> None:
        error = None if task.cancelled() else task.exception()
        if error is not None:
            self._on_internal_error(error)

    def _on_internal_error(self, error: BaseException) -> None:
        """Log an internal error and exit, so that the supervisor restarts the controller."""
        lines = "".join(traceback.format_exception(error))
        self._log.note(
            Note("critical", "defect", f"the controller is exiting because of an internal error: {error!r}\n{lines}")
        )
        self._finish(exit_codes.SOFTWARE)

    def _request_failed(self, error: Exception) -> None:
        lines = "".join(traceback.format_exception(error))
        self._log.note(
            Note("critical", "client.defect", f"internal error while handling a client request: {error!r}\n{lines}")
        )

    def loop_failed(self, _loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Handle an exception that asyncio caught. Anything except a shortage of system resources is fatal."""
        if is_shortage(context):
            text = f"cannot accept a client connection at the moment: {context['exception']}"
            # asyncio repeats this error many times.
            self._counted.log("files.short", Note("error", "files.short", text))
            return
        self._on_internal_error(context.get("exception") or RuntimeError(context["message"]))

    def _finish(self, code: int) -> None:
        if not self._end.done():
            self._end.set_result(code)

    def reopen_logs(self) -> None:
        """Reopen the log files after rotation, on SIGHUP."""
        reopen_output()
        self._worker.reopen_logs()
        self._remote.reopen_logs()
        self._tools.reopen_logs()

    def terminate(self) -> None:
        """Exit immediately, on SIGTERM. Resources keep running under the executor."""
        self._finish(exit_codes.OK)


_EVERYTHING = Request("query")
HeartbeatMessages = AsyncIterator[HeartbeatToController]


def run(directories: NodeDirectories) -> int:
    """Run the controller with the given node directories and return its exit code."""
    follow_rotation()
    log = NoteLog()
    try:
        lock = _take_lock(directories)
    except BlockingIOError:
        log.note(
            Note(
                "error",
                "lock.held",
                f"another controller is already running with the runtime directory {directories.run}",
            )
        )
        return exit_codes.TRY_AGAIN
    else:
        with lock:
            return asyncio.run(_connect_and_serve(directories, log))
    finally:
        log.close()


def _take_lock(directories: NodeDirectories) -> FileIO:
    """Lock run/crmd.lock and write this process's PID to it. Raise `BlockingIOError` if it is already locked."""
    directories.run.mkdir(parents=True, exist_ok=True)
    file = (directories.run / "crmd.lock").open("ab", buffering=0)
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        file.close()
        raise
    file.truncate(0)
    file.write(b"%d\n" % os.getpid())
    return file


async def _connect_and_serve(directories: NodeDirectories, log: NoteLog) -> int:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(THREADS_MAX))
    opening = asyncio.create_task(asyncio.to_thread(_open_store, directories))
    try:
        async with asyncio.timeout(WELCOME_S):
            heartbeat = await HeartbeatClient.connect(directories)
            said = heartbeat.events()
            welcome = await anext(said, None)
    except TimeoutError:
        welcome = None
    if not isinstance(welcome, Welcome):
        log.note(
            Note(
                "error",
                "heartbeat.silent",
                "the controller cannot start: the heartbeat daemon on this node is not responding",
            )
        )
        return exit_codes.UNAVAILABLE
    log.configure(welcome.node, welcome.settings.debug)
    try:
        store = await opening
    except (CibError, OSError) as error:
        reason = reason_of(error) if isinstance(error, OSError) else str(error)
        log.note(Note("critical", "cib.unusable", f"cannot load this node's CIB: {reason}"))
        return exit_codes.CONFIG
    daemon = ControllerDaemon(ControllerContext(directories, log, store), welcome)
    loop = asyncio.get_running_loop()
    loop.set_exception_handler(daemon.loop_failed)
    loop.add_signal_handler(signal.SIGHUP, daemon.reopen_logs)
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, daemon.terminate)
    return await daemon.serve(heartbeat, said, welcome)


def _system_root(directories: NodeDirectories) -> Path | None:
    """Return "/", the root under which the controller may write system files.

    Return None if the node uses non-default directories, because such a test node must not change the machine's system
    files.
    """
    return Path("/") if directories == NodeDirectories.from_environment({}) else None


def _open_store(directories: NodeDirectories) -> Store:
    """Read the CIB. Raises CibError, OSError."""
    machine = _system_root(directories)
    was_running = directories.cib_loaded.exists() or may_hold_live_edit(directories.cib)
    if machine:
        store = open_store(machine, directories.cib, validate, was_running=was_running)
    else:
        store = Store.open(directories.cib, validate, was_running=was_running)
    with suppress(OSError):  # A full /run must not prevent the start.
        directories.cib_loaded.touch(0o600)
    validate(store.document)  # Load the schema now, so that it does not delay the first change.
    return store


def _make_core(place: ControllerContext, welcome: Welcome, last_transition: int) -> Controller:
    store, now, limits = place.store, boot_clock(), limits_of(os.environ)
    cib_settings = ReplicaSettings(
        welcome.node, incarnation=now, configuration_max=limits.configuration, document_max=limits.document
    )
    replica = Replica(
        cib_settings, store.document, store.point, validate, kept=store.is_kept, commit_mark=store.commit_mark()
    )
    settings = ControllerSettings(
        node=welcome.node,
        incarnation=now,
        uuid=str(uuid.uuid4()),
        last_transition=last_transition,
        start_state=node_options.start_state(os.environ) if place.directories.start_state_pending.exists() else "",
        action_limit=node_options.action_limit(os.environ),
        zone=process_zone(),
        power_off_times=load_power_off_times(place.directories.cib),
    )
    return Controller(settings, replica, Fencer(welcome.node, random.Random(), now), now)
