"""Delivers events to the controller's core in order, and generates timer, wall clock and pause events."""

import asyncio
import heapq
import time
from collections import deque
from collections.abc import Callable

from crmd.events import Effect, Event, FromExecutor, FromHeartbeat, Paused, WallClock
from ipc.log.record import Note
from ipc.system.boot_clock import boot_clock
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired

EVENTS_PER_TURN = 64
TURN_MS = 20
"""The pump yields to other asyncio tasks after this time or after `EVENTS_PER_TURN` events."""
SLOW_MS = 50
"""An event that takes longer than this to process is logged."""
WALL_STEP_MS = 500
"""The smallest step of the wall clock that is reported to the core."""
_TICKS_PER_PAUSE = 4
_TICK_S_MAX = 1.0


def wall_ms() -> int:
    """The wall clock in milliseconds."""
    return time.time_ns() // 1_000_000


class EventPump:
    """The event queue and timers that drive a state machine that performs no I/O itself.

    Each event is passed to `handle`, which returns effects (I/O requests). All effects except timers are passed to
    `perform` in order, before the next event is handled.
    """

    def __init__(
        self,
        handle: Callable[[Event, Milliseconds], list[Effect]],
        perform: Callable[[Effect], None],
        clock: Callable[[], Milliseconds] = boot_clock,
        wall: Callable[[], int] = wall_ms,
        current_view: Callable[[], int] = lambda: 0,
    ) -> None:
        """Create the pump. `current_view` is called after a stall, and may block (see `Paused.view`)."""
        self._current_view = current_view
        self._handle = handle
        self._perform = perform
        self._clock = clock
        self._wall = wall
        self._queue: deque[Event | SetTimer] = deque()
        """Pending events. A timer that is already due when it is set is queued too, so that it fires after them."""
        self._due: dict[str, Milliseconds] = {}
        self._heap: list[tuple[Milliseconds, str]] = []
        self._wall_offset: int | None = None
        self._pause_ms = 0
        self._alive_at = clock()
        self._turn_planned = False
        self._wake: asyncio.TimerHandle | None = None
        self._stopped = False

    @property
    def backlog(self) -> int:
        """The number of queued events."""
        return len(self._queue)

    def post(self, event: Event) -> None:
        """Queue an event for the state machine to handle."""
        self._queue.append(event)
        if not self._turn_planned:
            self._turn_planned = True
            asyncio.get_running_loop().call_soon(self._turn)

    def watch_for_pauses(self, longest_ms: int) -> None:
        """Send the state machine a `Paused` event whenever this process stalls for longer than `longest_ms`."""
        self._pause_ms = longest_ms
        self._alive_at = self._clock()

    def start(self) -> None:
        """Start running timers and watching for process stalls and wall clock jumps. Requires a running event loop."""
        self._turn()

    def stop(self) -> None:
        """Stop processing events and timers."""
        self._stopped = True
        if self._wake is not None:
            self._wake.cancel()

    def _sleep(self) -> None:
        """Schedule a wakeup for the next timer or clock check.

        An earlier wakeup is left in place, because one needless wakeup costs less than rescheduling after every event.
        """
        loop = asyncio.get_running_loop()
        at = loop.time() + self._sleep_s()
        if self._wake is not None:
            if self._wake.when() <= at:
                return
            self._wake.cancel()
        self._wake = loop.call_at(at, self._woken)

    def _woken(self) -> None:
        self._wake = None
        self._turn()

    def _sleep_s(self) -> float:
        tick_s = min(_TICK_S_MAX, self._pause_ms / _TICKS_PER_PAUSE / 1000) if self._pause_ms else _TICK_S_MAX
        self._drop_stale_timers()
        if not self._heap:
            return tick_s
        return min(tick_s, max(0.0, (self._heap[0][0] - self._clock()) / 1000))

    def _turn(self) -> None:
        self._turn_planned = False
        if self._stopped:
            return
        began = self._clock()
        self._check_clocks(began)
        for _ in range(EVENTS_PER_TURN):
            now = self._clock()
            event = self._next(now)
            if event is None:
                self._sleep()
                return
            self._deliver(event, now)
            if now - began >= TURN_MS:
                break
        self._turn_planned = True
        asyncio.get_running_loop().call_soon(self._turn)

    def _check_clocks(self, now: Milliseconds) -> None:
        """Notify the state machine if the wall clock has jumped or this process has stalled.

        The notification precedes the queued events, because a stall may have made them outdated.
        """
        offset = self._wall() - now
        if self._wall_offset is None or abs(offset - self._wall_offset) >= WALL_STEP_MS:
            self._wall_offset = offset
            self._deliver(WallClock(offset), now)
        silent_ms = now - self._alive_at
        self._alive_at = now
        if self._pause_ms and silent_ms > self._pause_ms:
            view = self._current_view()
            if not view:  # The time that an unanswered query took is not another stall.
                self._alive_at = self._clock()
            self._deliver(Paused(silent_ms, view), self._clock())

    def _next(self, now: Milliseconds) -> Event | None:
        self._drop_stale_timers()
        if self._heap and self._heap[0][0] <= now:
            _, name = heapq.heappop(self._heap)
            del self._due[name]
            return TimerFired(name)
        while self._queue:
            event = self._queue.popleft()
            if not isinstance(event, SetTimer):
                return event
            if self._due.get(event.name) == event.at:
                del self._due[event.name]
                return TimerFired(event.name)
        return None

    def _drop_stale_timers(self) -> None:
        """Remove cancelled and rescheduled timers from the top of the heap, or from all of it if they dominate."""
        if len(self._heap) > 2 * len(self._due):
            self._heap = sorted({(at, name) for at, name in self._heap if self._due.get(name) == at})
        while self._heap and self._due.get(self._heap[0][1]) != self._heap[0][0]:
            heapq.heappop(self._heap)

    def _deliver(self, event: Event, now: Milliseconds) -> None:
        for effect in self._handle(event, now):
            match effect:
                case SetTimer(name, at) if at <= now:
                    self._due[name] = at
                    self._queue.append(effect)
                case SetTimer(name, at):
                    self._due[name] = at
                    heapq.heappush(self._heap, (at, name))
                case CancelTimer(name):
                    self._due.pop(name, None)
                case _:
                    self._perform(effect)
        took_ms = self._clock() - now
        if took_ms > SLOW_MS:
            name = type(event.message if isinstance(event, FromHeartbeat | FromExecutor) else event).__name__
            text = f"the controller was busy with one event ({name}) for {took_ms} ms"
            self._perform(Note("info", "turn.slow", text, {"event": name, "took_ms": took_ms}))
