"""The heartbeat daemon: turns datagrams, streams, timers, children and files into events, and performs effects.

It decides nothing. Whatever comes is queued, and one turn takes a bounded part of the queue; a pause of the whole
process is noticed before anything that waited is looked at.
"""

import asyncio
import gc
import os
import signal
import traceback
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, assert_never

import msgspec

from heartbeat.addresses import with_port
from heartbeat.config.authkeys import AuthKeys
from heartbeat.config.comparison import worded
from heartbeat.config.ha_cf import HaConfig
from heartbeat.crypto.datagram_seal import DatagramRefused
from heartbeat.crypto.key_box import KeyLock
from heartbeat.daemon.control import ControlSocket
from heartbeat.daemon.key_ring import KeyRing
from heartbeat.daemon.last_words_process import LastWordsProcess
from heartbeat.daemon.log import Log
from heartbeat.daemon.node_now import node_now
from heartbeat.daemon.reload import FilesInForce, Ready, read_again
from heartbeat.daemon.state_file import write_state
from heartbeat.daemon.time_meter import TimeMeter
from heartbeat.daemon.watchdog_feeder import WatchdogFeeder
from heartbeat.events import (
    AddressAnswered,
    ArbiterSaid,
    AskArbiter,
    Booted,
    DatagramReceived,
    DurableState,
    Effect,
    Event,
    Paused,
    Persist,
    Persisted,
    PersistFailed,
    PromiseReset,
    RebootNode,
    Reconfigured,
    SendDatagram,
)
from heartbeat.file_changes import FilesTaken, MeasureTimes, RemoveNode, TakeFiles, TimesNow
from heartbeat.messages import LinkStatus, LongPause, Member, Status
from heartbeat.network.link_probes import LinkProbes
from heartbeat.network.link_watch import LinkWatch
from heartbeat.network.links import UdpLink, open_links
from heartbeat.network.packet_reader import PacketReader
from heartbeat.network.ping_rounds import PingRounds
from heartbeat.network.pings import EVERY_MS_MAX, Pings
from heartbeat.network.refusals import Refusals
from heartbeat.network.streams import StreamHub
from heartbeat.node import HeartbeatNode
from heartbeat.packets import UNDERSTANDS_IPV6, Echo, Heartbeat, LastWord, Packet, SizeProbe, SizeReport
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
from heartbeat.tiebreak.arbiter_link import ArbiterLink
from heartbeat.views.detector import TIMER_PREFIX as DETECTOR_TIMERS
from ipc import unix
from ipc.directories import NodeDirectories
from ipc.limits import limits_of
from ipc.module_command import module_command
from ipc.note import Level, Note
from ipc.output import reopen_output
from ipc.reboot import reboot_machine
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.units import Milliseconds

EVENTS_PER_TURN = 64
WILL_MS = 500
"""How often at most it is looked whether the process that would speak for this one knows all that it has to."""

MISTAKE = 70
"""Exit code after a failed assertion or the like (EX_SOFTWARE of sysexits.h)."""

FAREWELL = "crmsh.tools.farewell"
"""The program that stops this node and keeps it from coming back."""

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


class HeartbeatDaemon:
    """One node's messaging layer at work."""

    def __init__(
        self,
        place: NodePlace,
        config: HaConfig,
        keys: AuthKeys,
        saved: DurableState,
        log: Log,
        command_of: CommandOf = module_command,
    ) -> None:
        """`command_of`: how a child is run, by its name."""
        self._place = place
        self._config = config
        self._log = log
        message_max = limits_of(os.environ).message
        self._queue: deque[Event] = deque()
        self._turn_planned = False
        self._alive_at = boot_clock()
        self._pause_told = (Milliseconds(0), 0)
        """When the last long pause was told, and how long it was."""
        self._timers: dict[str, asyncio.TimerHandle] = {}
        self._me: Member | None = None
        self._refusals = Refusals()
        self._packets = PacketReader()
        self._watch = LinkWatch(config.deadtime, self._datagram, log.note, self._links_renewed)
        pings = self._open_pings(config)
        self._pings = PingRounds(pings)
        self._arbiter = ArbiterLink(config.arbiter, keys, place.bind, log.note, self._count_refusal)
        ties = msgspec.structs.replace(config.ties(), pings=pings.can_tell)
        self._node = HeartbeatNode(
            place.name, config.nodes, config.timing(), config.settings(), saved, message_max, ties
        )
        self._disk = ThreadPoolExecutor(1, thread_name_prefix="disk")
        self._children = Children(place.directories, command_of, log.children, self.give, log.note)
        self._will = LastWordsProcess(
            place.directories, config.rtprio or PRIORITY_DEFAULT if config.realtime else None, log
        )
        self._will_at = 0
        self._control = ControlSocket(self)
        self._streams = StreamHub(
            keys, config.streamport, config.deadtime, self.give, self._count_refusal, random_bytes=os.urandom
        )
        self._keys = KeyRing(keys, self._streams, self._will)
        self._probes = LinkProbes(place.name, self._watch, self._keys.seal, log.note, self._streams.close_too_large)
        self._meter = TimeMeter(place.directories.state, self._echo_peers, self._send_echo, log.note)
        self._lock = KeyLock()
        self._taking = asyncio.Lock()
        self._reloads: set[asyncio.Task[FilesTaken]] = set()
        self._ended: asyncio.Future[EndHeartbeat] | None = None
        self._listening: asyncio.Task[None] | None = None
        self._watchdog = WatchdogFeeder(place.directories.run, self._node, log.note, self._reboot)

    async def run(self, ready: Callable[[], None]) -> int:
        """Work until the node ends; returns the exit code. `ready` is called once all is open and beats begin.

        Raises OSError when it can't begin.
        """
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(self._broken)
        self._ended = loop.create_future()
        await self._watchdog.await_promised_reset()
        links = open_links(self._config.links, self._place.bind)
        self._watch.begin(links, self._config.nodes)
        await self._streams.listen(links)
        server = await unix.serve(self._place.directories.heartbeat_socket, self._control.serve)
        self._pings.begin()
        self._probes.begin()
        self._arbiter.begin(lambda answer: self.give(ArbiterSaid(answer)))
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
        self._meter.begin()
        ready()
        try:
            end = await self._ended
            return await self._end(end)
        finally:
            server.close()
            await self._control.close(self._node.left_running)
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
        task = asyncio.get_running_loop().create_task(self.take_files(TakeFiles()))
        self._reloads.add(task)
        task.add_done_callback(self._reloads.discard)

    async def take_files(self, take: TakeFiles) -> FilesTaken:
        """Go on with what ha.cf and authkeys say now, or after a change in them; log files are opened anew, too."""
        if take.change is None:
            self._reopen_logs()
        async with self._taking:
            place, links = self._place, tuple(self._watch.links)
            running = FilesInForce(
                place.name, place.bind, place.directories, self._config, self._keys.keys, links, self._watch.only_ipv4
            )
            ready = await asyncio.to_thread(read_again, take, running, self._lock, self._open_pings)
            answer = ready.answer if isinstance(ready, Ready) else ready
            if isinstance(ready, Ready):
                self._take(ready)
                if isinstance(take.change, MeasureTimes):
                    self._meter.switch(on=take.change.on)
        if take.trial:
            now = node_now(
                self._config,
                self._watch.links,
                self._streams,
                place.directories.state,
                self._refusals.just_now(boot_clock()),
                tuple(self._children.deaths.values()),
            )
            times = TimesNow(self._config.keepalive, self._config.deadtime, self._meter.days)
            return msgspec.structs.replace(answer, now=msgspec.structs.replace(now, times=times))
        level: Level = "notice" if answer.ok else "error"
        for text in worded(answer):
            self.note(Note(level, "config.taken" if answer.ok else "config.refused", text))
        if answer.ok and take.change == RemoveNode(place.name, ends=True):
            self.note(Note("notice", "node.removed", "this node was taken out of the cluster: it stops for good"))
            self._children.run_apart(FAREWELL)
        return answer

    def _take(self, ready: Ready) -> None:
        timing = None if ready.config.timing() == self._config.timing() else ready.config.timing()
        self._notice_pause()  # by the times that held until now
        self._config = ready.config
        if timing is not None:
            self._watch.silent_after = self._streams.user_timeout_ms = ready.config.deadtime
            self._cancel_timer("shell.tick")
            self._tick()
        self._watch.begin(ready.links.perform(), ready.config.nodes)
        self._links_renewed()
        if ready.keys != self._keys.keys:
            self._keys.take(ready.keys)
            self._arbiter.take(ready.keys)
        if ready.pings is not None:
            self._pings.replace(ready.pings)
        self.give(Reconfigured(ready.config.nodes, None if ready.pings is None else ready.pings.can_tell, timing))

    def _open_pings(self, config: HaConfig) -> Pings:
        return Pings(
            config.ping,
            config.deadtime + EVERY_MS_MAX,
            # Several questions have to fit into half of deadtime.
            min(EVERY_MS_MAX, max(config.keepalive, config.deadtime // 8)),
            self._log.note,
            lambda asked_at: self.give(AddressAnswered(asked_at)),
            self._watch.is_peers_address,
        )

    def close(self) -> None:
        """Give everything back."""
        self._watch.close()
        self._pings.close()
        self._probes.close()
        self._meter.close()
        self._arbiter.close()
        for timer in self._timers.values():
            timer.cancel()
        self._timers.clear()
        self._watchdog.close()
        self._streams.close()
        self._disk.shutdown(wait=True)
        self._place.directories.heartbeat_socket.unlink(missing_ok=True)

    # events

    def give(self, event: Event) -> None:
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
        rested, self._watch.rest_ms = self._watch.rest_ms, self._node.rest_ms
        if rested and not self._watch.rest_ms:
            self._watch.catch_up()
        if self._queue and not self._turn_planned:
            self._turn_planned = True
            asyncio.get_running_loop().call_soon(self._turn)

    def _notice_pause(self) -> None:
        """A process that did not run for as long was declared dead by its peers: that comes before all that waits."""
        now = boot_clock()
        gap = Milliseconds(now - self._alive_at)
        self._alive_at = now
        deadtime = self._config.deadtime
        # The last heartbeat may have gone out a whole keepalive before the pause began, and deadtime counts from there.
        if gap > max(deadtime - self._config.keepalive, deadtime // 2):
            self._handle(Paused(gap))
        elif gap > deadtime // 2 and (gap > self._pause_told[1] or now > self._pause_told[0] + PAUSES_TOLD_MS):
            self._pause_told = now, gap
            text = (
                f"{self._place.name} stood still for up to {gap} ms, and is lost after {deadtime} ms: "
                "'crm cluster timing' says which deadtime is safe"
            )
            self.note(Note("warning", "node.long_pause", text, {"duration_ms": int(gap)}))
            self._control.to_controller(LongPause(text))

    def _echo_peers(self) -> tuple[str, ...]:
        return tuple(peer.name for peer in self._node.hears) if self._node.echo_understood else ()

    def _send_echo(self, to: str, asked_at_us: int, is_answer: bool) -> None:
        if self._me is not None and (sealed := self._keys.seal(Echo(self._me, to, asked_at_us, is_answer))) is not None:
            self._watch.send(sealed, (to,))

    def _tick(self) -> None:
        """So often that a turn can't be missing for deadtime unless the process did not run."""
        self._notice_pause()
        self._watch.look(self._alive_at)
        silence = max(self._config.warntime, 2 * self._config.keepalive)
        self._streams.close_silent(Milliseconds(self._alive_at - silence))
        self._timers["shell.tick"] = asyncio.get_running_loop().call_later(self._config.deadtime / 4000, self._tick)

    def _keep_will(self) -> None:
        """In passing: turns come often enough, and to be woken costs more than the look."""
        now = self._alive_at
        if now >= self._will_at:
            self._will_at = now + min(WILL_MS, self._config.deadtime // 4)
            self._will.keep(self._place.name, self._watch.links, now, understood=self._node.last_words_understood)

    def _links_renewed(self) -> None:
        self._listening = asyncio.get_running_loop().create_task(self._listen())

    async def _listen(self) -> None:
        try:
            await self._streams.listen(self._watch.links)
        except OSError as error:
            self.note(Note("warning", "stream.no_listener", f"Streams can't come in on every link: {error}"))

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

    def _handle(self, event: Event) -> None:
        if self._ended is None or self._ended.done():
            return
        if isinstance(event, ChildAttached):
            self._children.attached(event)
        effects = self._node.handle(event, boot_clock())
        if self._node.me != self._me:
            self._me = self._probes.me = self._node.me
            self._keys.new_life(self._me)
        for effect in effects:
            self._perform(effect)

    def _datagram(self, link: UdpLink, data: bytes, source: tuple[str, int]) -> None:
        try:
            opened = self._keys.open(data, link.name)
            if opened.sender == self._me:
                return  # our own, as multicast and broadcast bring it back
            packet = self._packets.read(opened.sender.name, opened.payload)
            if packet.sender != opened.sender:
                raise DatagramRefused(f"{opened.sender.name} speaks for {packet.sender.name}")
        except (DatagramRefused, msgspec.MsgspecError) as error:
            self._count_refusal(with_port(*source), str(error))
            return
        if isinstance(packet, Echo):
            if packet.to == self._place.name and not opened.repeated:
                self._meter.came(packet)
            return
        if isinstance(packet, SizeProbe | SizeReport):
            if opened.sender.name != self._place.name:
                self._probes.came(link, packet, len(data), source[0])
            return
        if isinstance(packet, Heartbeat):
            self._watch.knows_ipv6[opened.sender.name] = packet.understands >= UNDERSTANDS_IPV6
        now = boot_clock()
        if not isinstance(packet, LastWord):  # who says that speaks for a node that does not listen any more
            hears_me = self._me in packet.hears if link.directed and isinstance(packet, Heartbeat) else None
            self._watch.heard(link, opened.sender.name, source[0], now, hears_me=hears_me)
            self._streams.heard(link, opened.sender, now)
        if not opened.repeated:
            self.give(DatagramReceived(packet, link.name))

    def _count_refusal(self, source: str, reason: str) -> None:
        note = self._refusals.count(source, reason, boot_clock())
        if note is not None:
            self.note(note)

    # effects

    def _perform(self, effect: Effect) -> None:
        match effect:
            case SendDatagram(to, packet):
                self._send(to, packet)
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
            case AskArbiter(question):
                self._arbiter.send(self._keys.seal(question))
            case PromiseReset(given):
                self._watchdog.promise(given=given)
            case _:
                assert_never(effect)

    def _send(self, to: tuple[str, ...], packet: Packet) -> None:
        if (sealed := self._keys.seal(packet)) is not None:
            self._watch.send(sealed, to)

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
        if name.startswith(DETECTOR_TIMERS) and self._node.would_lose(name, boot_clock()):
            self._watch.catch_up()  # nobody is lost whose heartbeat is here
        if name.startswith(SUPERVISOR_TIMERS):
            self._queue.extend(self._children.starvation())
        self.give(TimerFired(name))

    def _persist(self, effect: Persist) -> None:
        loop = asyncio.get_running_loop()

        def write() -> None:
            event: Event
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
        since = Milliseconds(now - self._config.deadtime)
        links = [
            LinkStatus(
                link.name + (" (until no node needs it)" if link.retired else ""),
                link.peers_heard(since),
                link.narrow_paths(),
            )
            for link in self._watch.links
        ]
        links += [LinkStatus(f"ping {name}", (name,) if answers else ()) for name, answers in self._pings.status()]
        status = self._node.status(os.getpid(), tuple(links), now)
        is_encrypted = all(key.method == "aes256-gcm" for key in self._keys.keys.keys.values())
        commands = "off" if not self._config.remote_commands else "on" if is_encrypted else "unencrypted"
        status = msgspec.structs.replace(
            status, refused=self._refusals.just_now(now), commands=commands, only_ipv4=self._watch.only_ipv4
        )
        if self._config.watchdog is None:
            return status
        resets = ", and resets this node when it is cut off" if self._node.resets_itself else ""
        armed = (
            "watchdog",
            f"{self._config.watchdog} is {'armed' if self._watchdog.is_armed else 'not armed'}{resets}",
        )
        return msgspec.structs.replace(status, processes=(*status.processes, armed))
