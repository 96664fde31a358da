"""What the daemons of both engines do alike: streams, timers, children and files become events, effects are performed.

A daemon decides nothing. Whatever comes is queued, and one turn takes a bounded part of the queue; a pause of the whole
process is noticed before anything that waited is looked at.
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
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, ClassVar, Generic, TypeVar

import msgspec

from heartbeat.addresses import with_port
from heartbeat.config.authkeys import AuthKeys
from heartbeat.config.comparison import worded
from heartbeat.config.engine import CHANGING
from heartbeat.config.ha_cf import HaConfig
from heartbeat.crypto.key_box import KeyLock
from heartbeat.daemon.control import ControlSocket
from heartbeat.daemon.key_ring import KeyRing
from heartbeat.daemon.last_words_process import LastWordsProcess
from heartbeat.daemon.log import Log
from heartbeat.daemon.node_now import node_now
from heartbeat.daemon.reload import Ready
from heartbeat.daemon.reload_guard import OVERRIDE, ask_member_keys, counts_votes_by_ha_cf, key_risks, vote_risks
from heartbeat.daemon.state_file import write_state
from heartbeat.daemon.watchdog_feeder import WatchdogFeeder
from heartbeat.events import (
    Booted,
    LayerEffect,
    LayerEvent,
    Paused,
    Persist,
    Persisted,
    PersistFailed,
    PromiseReset,
    RebootNode,
)
from heartbeat.file_changes import FilesTaken, Keys, LinkNow, NodeNow, RemoveNode, Stall, TakeFiles
from heartbeat.layer import MessagingLayer
from heartbeat.messages import Engine, LinkStatus, LongPause, Member, Status
from heartbeat.network.refusals import Refusals
from heartbeat.network.streams import StreamHub, StreamLink
from heartbeat.realtime import PRIORITY_DEFAULT, become_realtime, boot_clock
from heartbeat.session.messages import CloseLink, SendSegment
from heartbeat.supervision.children import Children, CommandOf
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
from ipc import unix
from ipc.directories import NodeDirectories
from ipc.note import Level, Note
from ipc.output import reopen_output
from ipc.reboot import reboot_machine
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.units import Milliseconds

OwnEvent = TypeVar("OwnEvent")
OwnEffect = TypeVar("OwnEffect")

EVENTS_PER_TURN = 64
WILL_MS = 500
"""How often at most it is looked whether the process that would speak for this one knows all that it has to."""

MISTAKE = 70
"""Exit code after a failed assertion or the like (EX_SOFTWARE of sysexits.h)."""

FAREWELL = "crmsh.tools.farewell"
"""The program that stops this node and keeps it from coming back."""

STALLS_MAX = 16
PAUSES_TOLD_MS = 600_000
"""Within this time only a longer pause is told again."""


@dataclass(frozen=True, slots=True)
class NodePlace:
    """Who and where this node is."""

    name: str
    directories: NodeDirectories
    bind: str | None
    """This node's address on ucast links, where several nodes share a machine."""
    is_machine: bool
    """The node's name is the machine's: only then may it reboot the machine."""


class LayerShell(ABC, Generic[OwnEvent, OwnEffect]):
    """One node's messaging layer at work, but for how it reaches the others."""

    PAUSE_ADVICE: ClassVar[str]
    """What people can do about long pauses."""

    def __init__(
        self,
        place: NodePlace,
        config: HaConfig,
        keys: AuthKeys,
        layer: MessagingLayer[OwnEffect],
        log: Log,
        command_of: CommandOf,
        speaker: str,
    ) -> None:
        """`command_of`: how a child is run, by its name. `speaker`: the file of the program that says last words."""
        self._place = place
        self._config = config
        self._layer = layer
        self._log = log
        self._queue: deque[LayerEvent | OwnEvent] = deque()
        self._turn_planned = False
        self._alive_at = boot_clock()
        self._pause_told = (Milliseconds(0), 0)
        """When the last long pause was told, and how long it was."""
        self._stalls: tuple[Stall, ...] = ()
        self._timers: dict[str, asyncio.TimerHandle] = {}
        self._me: Member | None = None
        self._refusals = Refusals()
        self._had_quorum = False
        self._gives_way = False
        """It met a cluster of the other engine, and stops."""
        self._priority = config.rtprio or PRIORITY_DEFAULT if config.realtime else None
        self._disk = ThreadPoolExecutor(1, thread_name_prefix="disk")
        self._children = Children(place.directories, command_of, log.children, self.give, log.note)
        self._will = LastWordsProcess(place.directories, self._priority, log, speaker)
        self._will_at = 0
        self._control = ControlSocket(self)
        self._streams = StreamHub(
            keys, config.streamport, config.deadtime, self.give, self._count_refusal, os.urandom, config.engine
        )
        self._keys = KeyRing(keys, self._streams, self._will)
        self._lock = KeyLock()
        self._taking = asyncio.Lock()
        self._reloads: set[asyncio.Task[FilesTaken]] = set()
        self._ended: asyncio.Future[EndHeartbeat] | None = None
        self._listening: asyncio.Task[None] | None = None
        self._watchdog = WatchdogFeeder(place.directories.run, self._layer, log.note, self._reboot)

    # what an engine's daemon says and does

    @abstractmethod
    async def _open(self) -> None:
        """Open the ways to the others. Raises OSError."""

    @abstractmethod
    def _begun(self) -> None:
        """The core has its first event."""

    @abstractmethod
    def _close(self) -> None:
        """Give back what these two took."""

    @property
    @abstractmethod
    def _pause_ms(self) -> int:
        """A longer pause ends a life."""

    @property
    def _lost_after_ms(self) -> int:
        """The same, as people are told it."""
        return self._pause_ms

    @abstractmethod
    def _decide(self, event: LayerEvent | OwnEvent, now: Milliseconds) -> Sequence[LayerEffect | OwnEffect]:
        """What the core makes of it."""

    @abstractmethod
    def _perform_own(self, effect: OwnEffect) -> None:
        """An effect that only this engine has."""

    @abstractmethod
    def _turned(self) -> None:
        """After each turn."""

    @abstractmethod
    def _look(self, now: Milliseconds) -> None:
        """At links and streams, several times in deadtime."""

    def _before_timer(self, name: str) -> None:
        """Give what has to come before it."""

    @abstractmethod
    def _tell_will(self, now: Milliseconds) -> None:
        """`LastWordsProcess.keep`."""

    @abstractmethod
    def _read_files(self, take: TakeFiles) -> Ready | FilesTaken:
        """`read_again`, beside the loop."""

    @abstractmethod
    def _take(self, ready: Ready, take: TakeFiles) -> None:
        """Go on with what was read."""

    @abstractmethod
    async def _now(self) -> NodeNow:
        """What a trial tells."""

    @abstractmethod
    def _links_status(self, now: Milliseconds) -> list[LinkStatus]:
        """Whom each link hears."""

    @abstractmethod
    def _own_status(self, status: Status) -> Status:
        """With what only this engine knows."""

    # the process

    async def run(self, ready: Callable[[], None]) -> int:
        """Work until the node ends; returns the exit code. `ready` is called once all is open and beats begin.

        Raises OSError when it can't begin.
        """
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(self._broken)
        self._ended = loop.create_future()
        await self._watchdog.await_promised_reset()
        await self._open()
        server = await unix.serve(self._place.directories.heartbeat_socket, self._control.serve)
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self.give, StopNodeAsked(f"signal {number.name}"))
        loop.add_signal_handler(signal.SIGHUP, self._hung_up)
        if self._config.realtime:
            for note in become_realtime(self._config.rtprio):
                self.note(note)
        gc.collect()
        gc.freeze()  # what is there now stays: later collections need not walk it
        self._watchdog.arm(self._config, is_machine=self._place.is_machine)
        self._alive_at = boot_clock()
        self.give(Booted(self._children.find_earlier(), self._watchdog.resets_after_ms))
        self._tick()
        self._begun()
        ready()
        try:
            end = await self._ended
            return await self._end(end)
        finally:
            server.close()
            await self._control.close(self._layer.left_running)
            self.close()

    async def _end(self, end: EndHeartbeat) -> int:
        """Left in good order, nothing runs here and the children may go. Otherwise they find that this process is
        gone and stop what they run."""
        if end.code == 0:
            await self._children.end_all()
            self._will.dismiss()
            self._watchdog.node_left()
        return end.code

    def _reopen_logs(self) -> None:
        """The log files were renamed."""
        self._log.reopen()
        reopen_output()
        self._children.reopen_logs()
        self._will.reopen_log()

    def _hung_up(self) -> None:
        task = asyncio.get_running_loop().create_task(self.reload(TakeFiles()))
        self._reloads.add(task)
        task.add_done_callback(self._reloads.discard)

    async def reload(self, take: TakeFiles) -> FilesTaken:
        """Apply ha.cf and authkeys on this node alone, unless that would cost membership or quorum."""
        if take.force or take.trial or take.change is not None:
            return await self.take_files(take)
        # The query includes a trial on this node, so it must not run under the lock that `take_files` holds.
        reported = await asyncio.to_thread(ask_member_keys, self._place.directories, self._keys.keys)
        by_ha_cf = await asyncio.to_thread(counts_votes_by_ha_cf, self._place.directories)
        return await self.take_files(take, lambda ready: self._reload_risks(ready, reported, by_ha_cf=by_ha_cf))

    def _reload_risks(self, ready: Ready, reported: Mapping[str, Keys], *, by_ha_cf: bool) -> list[str]:
        members = () if self._layer.view is None else self._layer.view.names
        old, new = self._lock.show(self._keys.keys), self._lock.show(ready.keys)
        risks = key_risks(self._place.name, members, old, new, reported)
        if self._layer.quorum.quorate and by_ha_cf:
            risks += vote_risks(members, self._config.nodes, ready.config.nodes)
        return risks

    async def take_files(self, take: TakeFiles, risks_of: Callable[[Ready], list[str]] = lambda _: []) -> FilesTaken:
        """Apply ha.cf and authkeys, after the requested change if there is one, unless `risks_of` finds a risk.

        A request without a change also reopens the log files. Log rotation relies on a trial doing so.
        """
        if take.change is None:
            self._reopen_logs()
        async with self._taking:
            ready = await asyncio.to_thread(self._read_files, take)
            if isinstance(ready, Ready) and (risks := risks_of(ready)):
                ready.discard()
                ready = FilesTaken(take.number, ok=False, problems=(*risks, OVERRIDE))
            answer = ready.answer if isinstance(ready, Ready) else ready
            if isinstance(ready, Ready):
                self._take(ready, take)
        if take.trial:
            return msgspec.structs.replace(answer, now=await self._now())
        level: Level = "notice" if answer.ok else "error"
        for text in worded(answer):
            self.note(Note(level, "config.taken" if answer.ok else "config.refused", text))
        if answer.ok and take.change == RemoveNode(self._place.name, ends=True):
            self.note(Note("notice", "node.removed", "this node was taken out of the cluster: it stops for good"))
            self._children.run_apart(FAREWELL)
        return answer

    def _node_now(self, links: Iterable[tuple[LinkNow, bool]]) -> NodeNow:
        refused, deaths = self._refusals.just_now(boot_clock()), tuple(self._children.deaths.values())
        now = node_now(self._config.nodes, links, self._place.directories.state, refused, deaths)
        return msgspec.structs.replace(
            now, watchdog=self._watchdog.now(), stalls=self._stalls, lost_after_ms=self._lost_after_ms
        )

    def _retime(self) -> None:
        """The configuration has other times."""
        self._streams.user_timeout_ms = self._config.deadtime
        self._cancel_timer("shell.tick")
        self._tick()

    def close(self) -> None:
        """Give everything back."""
        self._close()
        for timer in self._timers.values():
            timer.cancel()
        self._timers.clear()
        self._watchdog.close()
        self._streams.close()
        self._disk.shutdown(wait=True)
        self._place.directories.heartbeat_socket.unlink(missing_ok=True)

    # events

    def give(self, event: LayerEvent | OwnEvent) -> None:
        """Queue an event for the core."""
        self._queue.append(event)
        if not self._turn_planned:
            self._turn_planned = True
            asyncio.get_running_loop().call_soon(self._turn)

    def _turn(self) -> None:
        self._turn_planned = False
        self._notice_pause()
        for _ in range(min(len(self._queue), EVENTS_PER_TURN)):
            self._handle(self._queue.popleft())
        self._keep_will()
        self._turned()
        if self._queue and not self._turn_planned:
            self._turn_planned = True
            asyncio.get_running_loop().call_soon(self._turn)

    def _notice_pause(self) -> None:
        """A process that did not run for as long was declared dead by its peers: that comes before all that waits."""
        now = boot_clock()
        gap = Milliseconds(now - self._alive_at)
        self._alive_at = now
        deadtime = self._lost_after_ms
        if gap > deadtime // 2:
            longer = (each for each in self._stalls if each.duration_ms > gap)
            self._stalls = (*longer, Stall(int(time.time()), gap))[-STALLS_MAX:]
        if gap > self._pause_ms:
            self._handle(Paused(gap))
        elif gap > deadtime // 2 and (gap > self._pause_told[1] or now > self._pause_told[0] + PAUSES_TOLD_MS):
            self._pause_told = now, gap
            text = (
                f"{self._place.name} stood still for up to {gap} ms, and is lost after {deadtime} ms: "
                f"{self.PAUSE_ADVICE}"
            )
            self.note(Note("warning", "node.long_pause", text, {"duration_ms": int(gap)}))
            self._control.to_controller(LongPause(text))

    def _tick(self) -> None:
        """So often that a turn can't be missing for deadtime unless the process did not run."""
        self._notice_pause()
        self._look(self._alive_at)
        self._timers["shell.tick"] = asyncio.get_running_loop().call_later(self._lost_after_ms / 4000, self._tick)

    def _keep_will(self) -> None:
        """In passing: turns come often enough, and to be woken costs more than the look."""
        now = self._alive_at
        if now >= self._will_at:
            self._will_at = now + min(WILL_MS, self._config.deadtime // 4)
            self._tell_will(now)

    def _listen(self, links: Sequence[StreamLink]) -> None:
        """The links are others."""

        async def listen() -> None:
            try:
                await self._streams.listen(links)
            except OSError as error:
                self.note(Note("warning", "stream.no_listener", f"Streams can't come in on every link: {error}"))

        self._listening = asyncio.get_running_loop().create_task(listen())

    def _broken(self, _loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """A mistake in the program ends the process: the peers and the children are built for that, a process that
        goes on with half an event handled is not."""
        error = context.get("exception")
        text = f"{context.get('message')}: {error!r}"
        if error is None or isinstance(error, OSError | asyncio.CancelledError):
            self.note(Note("warning", "shell.trouble", text))
            return
        self.note(Note("critical", "shell.mistake", f"heartbeat ends because of a mistake in it: {text}"))
        self._log.close()
        traceback.print_exception(error)
        os._exit(MISTAKE)

    def _handle(self, event: LayerEvent | OwnEvent) -> None:
        if self._ended is None or self._ended.done():
            return
        if isinstance(event, ChildAttached):
            self._children.attached(event)
        effects = self._decide(event, boot_clock())
        self._had_quorum = self._had_quorum or self._layer.quorum.quorate
        if self._layer.me != self._me:
            self._me = self._layer.me
            self._keys.new_life(self._me)
        for effect in effects:
            self._perform(effect)

    def _met_other_engine(self, name: str, engine: Engine, source: tuple[str, int], *, gives_way: bool) -> None:
        """A node with this cluster's key runs on another one. Each would take the other for lost, and start what runs
        there: so who has not had quorum yet stops, where it `gives_way`."""
        reason = f"{name} runs on engine {engine}, and {self._place.name} on engine {self._config.engine}"
        self._count_refusal(with_port(*source), reason)
        gives_way = gives_way and not self._had_quorum and not (self._place.directories.run / CHANGING).exists()
        if gives_way and name in self._config.nodes and not self._gives_way:
            self._gives_way = True
            text = f"{reason}: this node stops; all nodes of a cluster need the same engine in ha.cf"
            self.note(Note("critical", "engine.other", text, {"peer": name}))
            self.give(StopNodeAsked(reason))

    def _count_refusal(self, source: str, reason: str) -> None:
        note = self._refusals.count(source, reason, boot_clock())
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
                self._persist(effect)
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
        self.give(TimerFired(name))

    def _persist(self, effect: Persist) -> None:
        loop = asyncio.get_running_loop()

        def write() -> None:
            event: LayerEvent
            try:
                write_state(self._place.directories.state, effect.state)
                event = Persisted(effect.token)
            except OSError as error:
                event = PersistFailed(effect.token, f"{self._place.directories.state}: {error.strerror}")
            loop.call_soon_threadsafe(self.give, event)

        self._disk.submit(write)

    def _reboot(self, reason: str) -> None:
        """The node must not go on: the machine reboots, or, where it is not the machine, all its processes end."""
        refused = "several nodes share this machine"
        if self._place.is_machine:
            self._log.close()
            refused = reboot_machine()
        self._children.kill_all()
        if self._ended is not None and not self._ended.done():
            self._ended.set_result(EndHeartbeat(1, f"{reason}; no reboot: {refused}"))

    # what the control socket needs

    def note(self, note: Note) -> None:
        """Write to the log."""
        self._log.note(note)

    def status(self) -> Status:
        """Where things stand."""
        now = boot_clock()
        status = self._layer.status(os.getpid(), tuple(self._links_status(now)), now)
        is_encrypted = all(key.method == "aes256-gcm" for key in self._keys.keys.keys.values())
        commands = "off" if not self._config.remote_commands else "on" if is_encrypted else "unencrypted"
        status = msgspec.structs.replace(
            status, refused=self._refusals.just_now(now), commands=commands, engine=self._config.engine
        )
        status = self._own_status(status)
        if self._config.watchdog is None:
            return status
        resets = ", and resets this node when it is cut off" if self._layer.resets_itself else ""
        armed = (
            "watchdog",
            f"{self._config.watchdog} is {'armed' if self._watchdog.is_armed else 'not armed'}{resets}",
        )
        return msgspec.structs.replace(status, processes=(*status.processes, armed))
