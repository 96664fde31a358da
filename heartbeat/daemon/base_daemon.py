"""The I/O shell that both cluster stacks share: streams, timers, child processes and files.

The shell makes no decisions. It queues events for the core, handles a limited number per loop iteration, and performs
the effects. A pause of the process is reported before any queued event.
"""

import asyncio
import gc
import os
import signal
import time
import traceback
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, ClassVar

import msgspec

from heartbeat.config.authkeys import AuthKeys
from heartbeat.config.cluster_stack import CHANGING
from heartbeat.config.ha_cf import HaConfig
from heartbeat.config.reload_diff import describe_reload
from heartbeat.crypto.key_wrapping import WrappingKeyPair
from heartbeat.daemon.control_socket import ControlSocket
from heartbeat.daemon.crash_announcer_process import CrashAnnouncerProcess
from heartbeat.daemon.health_snapshot import node_snapshot
from heartbeat.daemon.key_ring import KeyRing
from heartbeat.daemon.log import Log
from heartbeat.daemon.reload import PreparedReload
from heartbeat.daemon.reload_safety_check import OVERRIDE, ask_member_keys, counts_votes_by_ha_cf, key_risks, vote_risks
from heartbeat.daemon.state_writer import StateWriter
from heartbeat.daemon.watchdog_feeder import WatchdogFeeder
from heartbeat.events import (
    Booted,
    LayerEffect,
    LayerEvent,
    Paused,
    Persist,
    PromiseReset,
    RebootNode,
)
from heartbeat.file_changes import Keys, LinkNow, NodeSnapshot, ReloadResult, RemoveNode, Stall, TakeFiles
from heartbeat.identity.hardware import local_origin
from heartbeat.ip_addresses import with_port
from heartbeat.messages import STACK_NAMES, Engine, LinkStatus, LongPause, Member, Status
from heartbeat.messaging_layer import MessagingLayer
from heartbeat.network.rejected_packets import Refusals
from heartbeat.network.tcp_port_check import UnconnectedPeers, with_port_checks
from heartbeat.network.tcp_streams import StreamHub, StreamLink
from heartbeat.realtime_scheduling import PRIORITY_DEFAULT, become_realtime
from heartbeat.session.messages import CloseLink, SendSegment
from heartbeat.supervision.child_processes import Children, CommandOf
from heartbeat.supervision.events import (
    SUPERVISOR_TIMERS,
    ChildAttached,
    EndHeartbeat,
    KillProcess,
    StartProcess,
    StopNodeAsked,
    TellExecutor,
    ToController,
)
from ipc import entry_points, node_options
from ipc.files.node_directories import NodeDirectories
from ipc.log.log_file import LogFile
from ipc.log.record import Level, Note
from ipc.log.rotation import reopen_output
from ipc.system.boot_clock import boot_clock
from ipc.system.reboot import reboot_machine
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.transport import unix_sockets

EVENTS_PER_TURN = 64
CRASH_PLAN_REFRESH_MS = 500
"""The interval between updates of the crash announcer's plan. A short deadtime reduces it."""

INTERNAL_ERROR = 70
"""The exit code for an internal error (EX_SOFTWARE in sysexits.h)."""


STALLS_MAX = 16
TICK_MS_MAX = 500
"""The longest interval between checks for a pause. A pause is overestimated by up to this time."""
PAUSE_WARNING_INTERVAL_MS = 600_000
"""Within this time after a pause warning, only a longer pause is reported."""


@dataclass(frozen=True, slots=True)
class LocalNode:
    """The local node's name, directories and bind address."""

    name: str
    directories: NodeDirectories
    bind: str | None
    """This node's address on unicast links, if several nodes share a machine."""
    is_machine: bool
    """Whether this is the machine's own node, not one named by `--node`. Only then may it reboot the machine."""


class BaseDaemon[OwnEvent, OwnEffect](ABC):
    """The base class of the heartbeat daemon. Subclasses implement communication for one cluster stack."""

    PAUSE_ADVICE: ClassVar[str]
    """The advice that is appended to a warning about a long pause."""

    def __init__(
        self,
        place: LocalNode,
        config: HaConfig,
        keys: AuthKeys,
        layer: MessagingLayer[OwnEffect],
        log: Log,
        command_of: CommandOf,
        speaker: str,
    ) -> None:
        """Set up the parts of the heartbeat daemon that both cluster stacks share.

        `command_of` maps a child process's name to its command line. `speaker` is the program that notifies the peers
        if this daemon crashes.
        """
        self._place = place
        self._config = config
        self._layer = layer
        self._log = log
        self._queue: deque[LayerEvent | OwnEvent] = deque()
        self._turn_planned = False
        self._alive_at = boot_clock()
        self._pause_told = (Milliseconds(0), 0)
        """The time and duration of the last reported long pause."""
        self._stalls: tuple[Stall, ...] = ()
        self._timers: dict[str, asyncio.TimerHandle] = {}
        self._me: Member | None = None
        self._refusals = Refusals()
        self._had_quorum = False
        self._gives_way = False
        """Whether the node is stopping because its peers use the other cluster stack."""
        self._priority = config.rtprio or PRIORITY_DEFAULT if config.realtime else None
        self._disk = StateWriter(place.directories.state, self.queue_event)
        self._children = Children(place.directories, command_of, log.children, self.queue_event, log.note)
        self._crash_announcer = CrashAnnouncerProcess(place.directories, self._priority, log, speaker)
        self._crash_plan_due_at = 0
        self._control = ControlSocket(self)
        self._streams = StreamHub(
            keys, config.streamport, config.deadtime, self.queue_event, self._count_refusal, os.urandom, config.engine
        )
        self._unconnected = UnconnectedPeers(self._streams)
        self._keys = KeyRing(keys, self._streams, self._crash_announcer)
        self._lock = WrappingKeyPair()
        self._taking = asyncio.Lock()
        self._reloads: set[asyncio.Task[ReloadResult]] = set()
        self._ended: asyncio.Future[EndHeartbeat] | None = None
        self._listening: asyncio.Task[None] | None = None
        self._watchdog = WatchdogFeeder(place.directories.run, self._layer, log.note, self._reboot)

    # methods that each cluster stack implements

    @abstractmethod
    async def _open(self) -> None:
        """Open the sockets for communication with the other nodes. Raises OSError."""

    @abstractmethod
    def _start_background_work(self) -> None:
        """Start the background work that is specific to this cluster stack (native or Corosync).

        This is called at startup, after the first event for the membership state machine has been queued.
        """

    @abstractmethod
    def _close(self) -> None:
        """Close the cluster stack's sockets and stop its background activity."""

    @property
    @abstractmethod
    def _pause_ms(self) -> int:
        """The longest time for which this process may stall before it must rejoin the cluster as if it had
        restarted.
        """

    @property
    def _lost_after_ms(self) -> int:
        """How long a node may be silent before it is declared lost. This is the value that is shown to users."""
        return self._pause_ms

    @abstractmethod
    def _decide(self, event: LayerEvent | OwnEvent, now: Milliseconds) -> Sequence[LayerEffect | OwnEffect]:
        """Pass an event to the membership state machine, and return the effects (I/O requests) to perform."""

    @abstractmethod
    def _perform_own(self, effect: OwnEffect) -> None:
        """Carry out an I/O request from the membership state machine that is specific to this cluster stack (native or
        Corosync).
        """

    @abstractmethod
    def _after_events(self) -> None:
        """A hook for subclasses, called after the membership state machine has handled a batch of events."""

    @abstractmethod
    def _check_links(self, now: Milliseconds) -> None:
        """Check the network links and the TCP connections to peers. Called several times per deadtime."""

    def _before_timer(self, name: str) -> None:  # noqa: B027 - optional for subclasses
        """Queue any events that must be handled before the named timer fires."""

    @abstractmethod
    def _update_crash_announcer(self, now: Milliseconds) -> None:
        """Give the crash announcer process the current messages to send to the peers if this daemon dies."""

    @abstractmethod
    def _read_files(self, take: TakeFiles) -> PreparedReload | ReloadResult:
        """Read and validate the configuration files. Called in a worker thread."""

    @abstractmethod
    def _apply_config(self, ready: PreparedReload, take: TakeFiles) -> None:
        """Start using the configuration that `_read_files` has read and validated."""

    @abstractmethod
    async def _snapshot(self) -> NodeSnapshot:
        """Return this node's health information, which is included in the reply to a dry run of a reload."""

    @abstractmethod
    def _links_status(self, now: Milliseconds) -> list[LinkStatus]:
        """Return the status of each link, including the peers that are reachable on it."""

    @abstractmethod
    def _own_status(self, status: Status) -> Status:
        """Return the status with the stack-specific fields filled in."""

    # the process

    async def run(self, ready: Callable[[], None]) -> int:
        """Run the daemon and return its exit code. `ready` is called once all sockets are open.

        Raises OSError if startup fails.
        """
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(self._on_uncaught_exception)
        self._ended = loop.create_future()
        await self._watchdog.await_promised_reset()
        await self._open()
        server = await unix_sockets.serve(self._place.directories.heartbeat_socket, self._control.serve)
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self.queue_event, StopNodeAsked(f"signal {number.name}"))
        loop.add_signal_handler(signal.SIGHUP, self._on_sighup)
        if self._config.realtime:
            for note in become_realtime(self._config.rtprio):
                self.note(note)
        gc.collect()
        gc.freeze()  # later collections skip the objects created at startup
        self._watchdog.arm(self._config, is_machine=self._place.is_machine)
        self._alive_at = boot_clock()
        fail_fast = node_options.fail_fast(os.environ)
        self.queue_event(
            Booted(
                self._children.find_earlier(),
                self._watchdog.resets_after_ms,
                fail_fast,
                local_origin(),
                int(time.time()),
            )
        )
        self._tick()
        self._start_background_work()
        ready()
        try:
            end = await self._ended
            return await self._end(end)
        finally:
            server.close()
            await self._control.close(self._layer.left_running)
            self.close()

    async def _end(self, end: EndHeartbeat) -> int:
        """Finish the daemon's shutdown and return its exit code.

        If the node left the cluster cleanly, terminate the child processes. Otherwise keep them running, so that they
        detect the daemon's exit and stop the resources.
        """
        if end.code == 0:
            await self._children.end_all()
            self._crash_announcer.dismiss()
            self._watchdog.node_left()
        return end.code

    def _reopen_logs(self) -> None:
        """Reopen the log files of all processes after log rotation."""
        loop = asyncio.get_running_loop()
        self._log.reopen(lambda: loop.call_soon_threadsafe(self._reopen_children_logs))

    def _reopen_children_logs(self) -> None:
        reopen_output()
        self._children.reopen_logs()
        self._crash_announcer.reopen_log()

    def _on_sighup(self) -> None:
        task = asyncio.get_running_loop().create_task(self.reload(TakeFiles()))
        self._reloads.add(task)
        task.add_done_callback(self._reloads.discard)

    async def reload(self, take: TakeFiles) -> ReloadResult:
        """Reload ha.cf and authkeys on this node only, unless that would disconnect it or lose quorum."""
        if take.force or take.trial or take.change is not None:
            return await self.apply_files(take)
        # The query includes a trial on this node, so it must not run under the lock that `apply_files` holds.
        reported = await asyncio.to_thread(ask_member_keys, self._place.directories, self._keys.keys)
        by_ha_cf = await asyncio.to_thread(counts_votes_by_ha_cf, self._place.directories)
        return await self.apply_files(take, lambda ready: self._reload_risks(ready, reported, by_ha_cf=by_ha_cf))

    def _reload_risks(self, ready: PreparedReload, reported: Mapping[str, Keys], *, by_ha_cf: bool) -> list[str]:
        members = () if self._layer.view is None else self._layer.view.names
        old, new = self._lock.show(self._keys.keys), self._lock.show(ready.keys)
        risks = key_risks(self._place.name, members, old, new, reported)
        if self._layer.quorum.quorate and by_ha_cf:
            risks += vote_risks(members, self._config.nodes, ready.config.nodes)
        return risks

    async def apply_files(
        self, take: TakeFiles, risks_of: Callable[[PreparedReload], list[str]] = lambda _: []
    ) -> ReloadResult:
        """Reload ha.cf and authkeys.

        If the request `take` contains an edit, apply it to the files first. The reload is rejected if the callback
        `risks_of` reports a risk. A request without an edit also reopens the log files, even in a dry run. Log rotation
        depends on this.
        """
        if take.change is None:
            self._reopen_logs()
        async with self._taking:
            ready = await asyncio.to_thread(self._read_files, take)
            if isinstance(ready, PreparedReload) and (risks := risks_of(ready)):
                ready = ReloadResult(take.number, ok=False, problems=(*risks, OVERRIDE))
            answer = ready.answer if isinstance(ready, PreparedReload) else ready
            if isinstance(ready, PreparedReload):
                self._apply_config(ready, take)
        if take.trial:
            snapshot = await self._snapshot()
            if take.change is None:
                snapshot = await with_port_checks(snapshot, self._streams, self._place.name)
            return msgspec.structs.replace(answer, now=snapshot)
        level: Level = "notice" if answer.ok else "error"
        for text in describe_reload(answer):
            self.note(Note(level, "config.taken" if answer.ok else "config.refused", text))
        if answer.ok and take.change == RemoveNode(self._place.name, ends=True):
            self.note(
                Note("notice", "node.removed", "this node was removed from the cluster and is stopping permanently")
            )
            self._children.run_detached(entry_points.NODE_DECOMMISSION)
        return answer

    def _node_now(self, links: Iterable[tuple[LinkNow, bool]]) -> NodeSnapshot:
        refused, deaths = self._refusals.recent(boot_clock()), tuple(self._children.deaths.values())
        now = node_snapshot(self._config.nodes, links, self._place.directories.state, refused, deaths)
        return msgspec.structs.replace(
            now, watchdog=self._watchdog.now(), stalls=self._stalls, lost_after_ms=self._lost_after_ms
        )

    def _retime(self) -> None:
        """Apply changed timeouts to the TCP connections to peers and to the interval of the periodic checks."""
        self._streams.user_timeout_ms = self._config.deadtime
        self._cancel_timer("shell.tick")
        self._tick()

    def close(self) -> None:
        """Release the daemon's sockets, timers, watchdog and worker thread."""
        self._close()
        for timer in self._timers.values():
            timer.cancel()
        self._timers.clear()
        self._watchdog.close()
        self._streams.close()
        self._disk.close()
        with suppress(OSError):
            self._place.directories.heartbeat_socket.unlink()

    # events

    def queue_event(self, event: LayerEvent | OwnEvent) -> None:
        """Queue an event for the membership state machine."""
        self._queue.append(event)
        if not self._turn_planned:
            self._turn_planned = True
            asyncio.get_running_loop().call_soon(self._process_events)

    def _process_events(self) -> None:
        self._turn_planned = False
        self._notice_pause()
        for _ in range(min(len(self._queue), EVENTS_PER_TURN)):
            self._handle(self._queue.popleft())
        self._update_crash_announcer_if_due()
        self._after_events()
        if self._queue and not self._turn_planned:
            self._turn_planned = True
            asyncio.get_running_loop().call_soon(self._process_events)

    def _notice_pause(self) -> None:
        """Detect that this process has stalled, and report it to the membership state machine ahead of all queued
        events.

        After a long pause, the peers may have declared this node lost.
        """
        now = boot_clock()
        gap = Milliseconds(now - self._alive_at)
        self._alive_at = now
        deadtime = self._lost_after_ms
        if gap > deadtime // 2:
            longer = (each for each in self._stalls if each.duration_ms > gap)
            self._stalls = (*longer, Stall(int(time.time()), gap))[-STALLS_MAX:]
        if gap > self._pause_ms:
            self._handle(Paused(gap))
        elif gap > deadtime // 2 and (
            gap > self._pause_told[1] or now > self._pause_told[0] + PAUSE_WARNING_INTERVAL_MS
        ):
            self._pause_told = now, gap
            text = (
                f"{self._place.name} was paused for up to {gap} ms, and a node is declared lost after "
                f"{deadtime} ms: {self.PAUSE_ADVICE}"
            )
            self.note(Note("warning", "node.long_pause", text, {"duration_ms": int(gap)}))
            self._control.to_controller(LongPause(text))

    def _tick(self) -> None:
        """Run the periodic checks. They run at least four times per deadtime, so a longer gap proves a pause."""
        self._notice_pause()
        self._check_links(self._alive_at)
        interval_ms = min(TICK_MS_MAX, self._lost_after_ms / 4)
        self._timers["shell.tick"] = asyncio.get_running_loop().call_later(interval_ms / 1000, self._tick)
        self._report_unconnected_peers()

    def _report_unconnected_peers(self) -> None:
        before = self._unconnected.report
        self._unconnected.update(() if self._layer.view is None else self._layer.view.names, self._alive_at)
        report = self._unconnected.report
        if report.peers and report != before:
            self.note(Note("warning", "stream.unavailable", report.describe(self._place.name)))
        if report.peers or before.peers:  # repeated, because the controller may have restarted
            self._control.to_controller(report)

    def _update_crash_announcer_if_due(self) -> None:
        """Send fresh crash notices to the helper process that transmits them if this daemon dies.

        Do nothing if no refresh is due yet. This is called between events, so that it needs no timer of its own.
        """
        now = self._alive_at
        if now >= self._crash_plan_due_at:
            self._crash_plan_due_at = now + min(CRASH_PLAN_REFRESH_MS, self._config.deadtime // 4)
            self._update_crash_announcer(now)

    def _listen(self, links: Sequence[StreamLink]) -> None:
        """Update the TCP listeners after the links have changed."""

        async def listen() -> None:
            try:
                await self._streams.listen(links)
            except OSError as error:
                self.note(
                    Note(
                        "warning",
                        "stream.no_listener",
                        f"Cannot listen for TCP connections on at least one link: {error}",
                    )
                )

        self._listening = asyncio.get_running_loop().create_task(listen())

    def _on_uncaught_exception(self, _loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Handle an uncaught exception: log an I/O error, and exit on a bug.

        Peers and child processes can handle a crash, but continuing after a partly handled event would be unsafe.
        """
        error = context.get("exception")
        text = f"{context.get('message')}: {error!r}"
        if error is None or isinstance(error, OSError | asyncio.CancelledError):
            self.note(Note("warning", "shell.trouble", text))
            return
        self.note(Note("critical", "shell.mistake", f"heartbeat is exiting because of an internal error: {text}"))
        self._log.close()
        errors = LogFile()
        errors.write("".join(traceback.format_exception(error)).encode(errors="replace"))
        errors.flush()
        os._exit(INTERNAL_ERROR)

    def _handle(self, event: LayerEvent | OwnEvent) -> None:
        if self._ended is None or self._ended.done():
            return
        if isinstance(event, ChildAttached):
            self._children.attached(event)
        effects = self._decide(event, boot_clock())
        self._had_quorum = self._had_quorum or self._layer.quorum.quorate
        if self._layer.me != self._me:
            self._me = self._layer.me
            self._keys.set_incarnation(self._me)
        for effect in effects:
            self._perform(effect)

    def _met_other_engine(self, name: str, engine: Engine, source: tuple[str, int], *, gives_way: bool) -> None:
        """Handle a peer of this cluster that uses a different cluster stack (native or Corosync).

        The two nodes cannot form a membership, so both could start the same resources. To prevent that, stop this node
        if the caller has chosen it to stop (`gives_way`) and it has never had quorum.
        """
        reason = f"{name} runs on {STACK_NAMES[engine]}, and {self._place.name} on {STACK_NAMES[self._config.engine]}"
        self._count_refusal(with_port(*source), reason)
        gives_way = gives_way and not self._had_quorum and not (self._place.directories.run / CHANGING).exists()
        if gives_way and name in self._config.nodes and not self._gives_way:
            self._gives_way = True
            text = f"{reason}. Stopping this node; set the same engine in ha.cf on all nodes"
            self.note(Note("critical", "engine.other", text, {"peer": name}))
            self.queue_event(StopNodeAsked(reason))

    def _count_refusal(self, source: str, reason: str, node: str = "", verdict: str = "") -> None:
        note = self._refusals.count(source, reason, boot_clock(), node, verdict)
        if note is not None:
            self.note(note)

    # effects

    def _perform(self, effect: LayerEffect | OwnEffect) -> None:
        match effect:
            case SendSegment(link=link, segment=segment):
                self._streams.send(link, segment)
            case CloseLink(link=link):
                self._streams.close_link(link)
            case ToController(message):
                self._control.to_controller(message)
            case TellExecutor(message):
                self._control.to_executor(message)
            case SetTimer(name, at):
                self._set_timer(name, at)
            case CancelTimer(name):
                self._cancel_timer(name)
            case Persist():
                self._disk.write(effect)
            case StartProcess(process):
                self._children.start(process)
            case KillProcess(pid=pid):
                self._children.kill(pid)
            case Note():
                self.note(effect)
            case EndHeartbeat():
                if self._ended is not None and not self._ended.done():
                    self._ended.set_result(effect)
            case RebootNode(reason):
                self._reboot(reason)
            case PromiseReset(given):
                self._watchdog.promise(given=given)
            case _:
                self._perform_own(effect)

    def _set_timer(self, name: str, at: Milliseconds) -> None:
        self._cancel_timer(name)
        delay = max(0, at - boot_clock()) / 1000
        self._timers[name] = asyncio.get_running_loop().call_later(delay, self._fire, name, at)

    def _cancel_timer(self, name: str) -> None:
        timer = self._timers.pop(name, None)
        if timer is not None:
            timer.cancel()

    def _fire(self, name: str, at: Milliseconds) -> None:
        if boot_clock() < at:
            self._set_timer(name, at)  # the two clocks round differently
            return
        del self._timers[name]
        self._before_timer(name)
        if name.startswith(SUPERVISOR_TIMERS):
            self._queue.extend(self._children.starvation())
        self.queue_event(TimerFired(name))

    def _reboot(self, reason: str) -> None:
        """Reboot the machine.

        Kill this node's processes instead if the reboot fails, or if other cluster nodes run on the same machine.
        """
        refused = "several nodes share this machine"
        if self._place.is_machine:
            if (action := node_options.panic_action(os.environ)) != "reboot":
                text = f"Performing {node_options.PANIC_ACTION}={action} instead of a plain reboot"
                self.note(Note("critical", "node.panic", text, {"action": action}))
            self._log.close_before_reset()
            refused = reboot_machine()
        self._children.kill_all()
        if self._ended is not None and not self._ended.done():
            self._ended.set_result(EndHeartbeat(1, f"{reason}; no reboot: {refused}"))

    # methods for the control socket

    def note(self, note: Note) -> None:
        """Write to the log."""
        self._log.note(note)

    def status(self) -> Status:
        """Return the daemon's current status."""
        self._notice_pause()  # a controller that was paused too relies on the reported view
        now = boot_clock()
        status = self._layer.status(os.getpid(), tuple(self._links_status(now)), now)
        is_encrypted = all(key.method == "aes256-gcm" for key in self._keys.keys.keys.values())
        commands = "off" if not self._config.remote_commands else "on" if is_encrypted else "unencrypted"
        status = msgspec.structs.replace(
            status, refused=self._refusals.recent(now), commands=commands, engine=self._config.engine
        )
        status = self._own_status(status)
        if self._config.watchdog is None:
            return status
        resets = ", and resets this node when the node is cut off from the cluster" if self._layer.resets_itself else ""
        armed = (
            "watchdog",
            f"{self._config.watchdog} is {'armed' if self._watchdog.is_armed else 'not armed'}{resets}",
        )
        return msgspec.structs.replace(status, processes=(*status.processes, armed))
