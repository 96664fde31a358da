"""The simulated network, which can delay, drop, duplicate and reorder packets, and cut paths in either direction."""

from __future__ import annotations

import functools
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from lab.simulator.world import World

BREAK_AFTER_MS = (200, 1500)
"""How long the ends of a stream take to detect a cut, given the daemon's TCP timeouts."""

RESEND_MS = 200
"""The first TCP retransmission delay."""
RESEND_MS_MAX = 120_000


@dataclass
class Weather:
    """The network's current delay, loss rate and duplication rate."""

    delay_ms: tuple[int, int] = (0, 3)
    loss: float = 0.0
    duplicates: float = 0.0


class Stream:
    """A TCP connection between two heartbeat daemons. It delivers in order and fails as a whole.

    While the path is cut, sent data stays queued. It is lost if the stream breaks.
    """

    def __init__(self, number: int, ends: tuple[str, str]) -> None:
        self.number = number
        self.ends = ends
        self.open = True
        self.queued: dict[str, list[Callable[[], None]]] = {end: [] for end in ends}
        self.busy_until: dict[str, int] = dict.fromkeys(ends, 0)
        self.backing_off: set[str] = set()
        """The ends that send nothing until their next retransmission."""
        self.on_break: dict[str, Callable[[], None]] = {}

    def other(self, end: str) -> str:
        """Return the machine at the other end."""
        return self.ends[1] if self.ends[0] == end else self.ends[0]


class Network:
    """Tracks connectivity and delivers datagrams and stream data between machines."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.weather = Weather()
        self._cut: dict[tuple[str, str], bool] = {}
        self._slow: dict[str, int] = {}
        self._no_streams: dict[frozenset[str], bool] = {}
        self._streams: dict[Stream, None] = {}
        self._numbers = 0
        self.stopped: Counter[tuple[str, str]] = Counter()
        """The number of datagrams and streams that cuts have blocked, by sender and receiver."""
        self.lost_in_weather = 0
        self.user_timeout_ms = 0
        """TCP_USER_TIMEOUT of the streams. If it is set, all TCP retransmissions back off exponentially, as on Linux.

        Otherwise they have a fixed interval and streams break after `BREAK_AFTER_MS`, which suits a deadtime of 1 s.
        """
        self.last_retry_at = 0
        """The time of the latest retransmission that has been scheduled."""

    # -- faults ----------------------------------------------------------------------------------------------------

    def cut(self, sender: str, receiver: str) -> None:
        """Drop all traffic from `sender` to `receiver`."""
        self._cut[(sender, receiver)] = True
        for stream in self._streams:
            if sender in stream.ends and receiver in stream.ends:
                delay = self._world.delay(*BREAK_AFTER_MS)
                self._world.after(delay, functools.partial(self._break_if_cut, stream))

    def cut_for(self, ways: Iterable[tuple[str, str]], duration_ms: int) -> None:
        """Cut the given (sender, receiver) paths, and restore them after a time."""
        ways = list(ways)
        for way in ways:
            self.cut(*way)
        self._world.after(duration_ms, lambda: self.restore_paths(ways))

    def slow(self, sender: str, delay_ms: int) -> None:
        """Add a delay to a sender's streams, but not to its datagrams."""
        self._slow[sender] = delay_ms

    def block_streams(self, first: str, second: str) -> None:
        """Block streams between two machines, like a firewall that allows only UDP."""
        self._no_streams[frozenset((first, second))] = True
        for stream in self._streams:
            if first in stream.ends and second in stream.ends:
                self._world.after(self._world.delay(*BREAK_AFTER_MS), functools.partial(self._break_if_cut, stream))

    def unblock_streams(self) -> None:
        """Undo every `block_streams`."""
        self._no_streams.clear()

    def stream_passes(self, sender: str, receiver: str) -> bool:
        """Return whether stream data can pass from `sender` to `receiver`."""
        return self.passes(sender, receiver) and frozenset((sender, receiver)) not in self._no_streams

    def heal(self) -> None:
        """Remove all cuts, delays and packet loss."""
        self._cut.clear()
        self._slow.clear()
        self._no_streams.clear()
        self.weather = Weather()

    def restore_paths(self, ways: Iterable[tuple[str, str]]) -> None:
        """Restore the given (sender, receiver) paths."""
        for way in ways:
            self._cut.pop(way, None)

    @property
    def has_cuts(self) -> bool:
        """Whether any path is cut."""
        return bool(self._cut)

    def passes(self, sender: str, receiver: str) -> bool:
        """Return whether datagrams can pass from `sender` to `receiver`."""
        return (sender, receiver) not in self._cut

    # -- datagrams -------------------------------------------------------------------------------------------------

    def datagram(self, sender: str, receiver: str, deliver: Callable[[], None], kind: str = "") -> None:
        """Send a datagram, which may be delayed, duplicated or lost. A loss is counted under `kind`."""
        world = self._world
        copies = 2 if world.chance(self.weather.duplicates) else 1
        for _ in range(copies):
            if not self.passes(sender, receiver):
                self.stopped[sender, receiver] += 1
            elif world.chance(self.weather.loss):
                self.lost_in_weather += 1
            else:
                world.after(world.delay(*self.weather.delay_ms), lambda: self._arrive(sender, receiver, deliver))
                continue
            if kind:
                world.reached[f"lost datagram {kind}"] += 1

    def _arrive(self, sender: str, receiver: str, deliver: Callable[[], None]) -> None:
        if self.passes(sender, receiver):
            deliver()

    # -- streams ---------------------------------------------------------------------------------------------------

    def connect(self, first: str, second: str) -> Stream:
        """Open a stream between two machines."""
        self._numbers += 1
        stream = Stream(self._numbers, (first, second))
        self._streams[stream] = None
        return stream

    def transmit(self, stream: Stream, sender: str, deliver: Callable[[], None]) -> None:
        """Deliver in order, unless the stream breaks first. Loss shows as delay, as with TCP."""
        if not stream.open:
            return
        world = self._world
        delay = world.delay(*self.weather.delay_ms) + self._slow.get(sender, 0)
        while world.chance(min(self.weather.loss, 0.5)):
            delay += RESEND_MS
        at = max(stream.busy_until[sender], world.now + delay)
        stream.busy_until[sender] = at
        stream.queued[sender].append(deliver)
        world.after(at - world.now, lambda: self._pump(stream, sender))

    def _pump(self, stream: Stream, sender: str) -> None:
        if not stream.open or not stream.queued[sender] or sender in stream.backing_off:
            return
        if self.user_timeout_ms and not self._is_acknowledged(stream):
            self._retransmit(stream, sender, 0)
        elif self.stream_passes(sender, stream.other(sender)):
            stream.queued[sender].pop(0)()
        else:
            self._world.after(RESEND_MS, lambda: self._pump(stream, sender))

    def _is_acknowledged(self, stream: Stream) -> bool:
        return self.stream_passes(*stream.ends) and self.stream_passes(*reversed(stream.ends))

    def _retransmit(self, stream: Stream, sender: str, waited_ms: int) -> None:
        if not stream.open or waited_ms >= self.user_timeout_ms:
            self.break_stream(stream)
        elif self._is_acknowledged(stream):
            stream.backing_off.discard(sender)
            while stream.queued[sender]:
                stream.queued[sender].pop(0)()
        else:
            stream.backing_off.add(sender)
            retry = functools.partial(self._retransmit, stream, sender)
            self.retry_later(retry, waited_ms, self.user_timeout_ms - waited_ms)

    def retry_later(self, retry: Callable[[int], None], waited_ms: int, limit_ms: int = RESEND_MS_MAX) -> None:
        """Schedule the next retransmission of data that has waited for a time. `retry` receives the new total."""
        delay_ms = min(waited_ms + RESEND_MS, limit_ms) if self.user_timeout_ms else RESEND_MS
        self.last_retry_at = max(self.last_retry_at, self._world.now + delay_ms)
        self._world.after(delay_ms, lambda: retry(waited_ms + delay_ms))

    def close(self, stream: Stream, closer: str) -> None:
        """Close a stream. The other end notices promptly if it is reachable, and otherwise after a timeout."""
        if not stream.open:
            return
        stream.on_break.pop(closer, None)
        if self.stream_passes(closer, stream.other(closer)):
            self._world.after(self._world.delay(*self.weather.delay_ms), lambda: self.break_stream(stream))
        else:
            self._break_later(stream)

    def vanish(self, machine: str) -> None:
        """Let the streams of a machine that lost power time out."""
        for stream in self._streams:
            if stream.open and machine in stream.ends:
                stream.on_break.pop(machine, None)
                self._break_later(stream)

    def process_ended(self, machine: str) -> None:
        """Close the streams of a machine whose heartbeat daemon has died, as its kernel would."""
        for stream in list(self._streams):
            if machine in stream.ends:
                self.close(stream, machine)

    def _break_later(self, stream: Stream) -> None:
        self._world.after(self._world.delay(*BREAK_AFTER_MS), lambda: self.break_stream(stream))

    def _break_if_cut(self, stream: Stream) -> None:
        if not self.user_timeout_ms and not self._is_acknowledged(stream):
            self.stopped[stream.ends] += stream.open
            self.break_stream(stream)

    def break_stream(self, stream: Stream) -> None:
        """End a stream and notify its remaining ends."""
        if not stream.open:
            return
        stream.open = False
        del self._streams[stream]
        for end in stream.ends:
            told = stream.on_break.pop(end, None)
            if told is not None:
                told()
