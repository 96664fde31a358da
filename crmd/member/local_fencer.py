"""The fencer within the controller: its agents are run by lrmd, its messages carried by the members."""

from __future__ import annotations

import msgspec

from cib.access.lists import Subject, may_change_status
from cib.configuration import voters
from crmd.events import FencingRecorded, ToExecutor, ToHeartbeat
from crmd.member.open_orders import OpenOrders
from crmd.messages import Failed, FenceHistory, FenceRecords
from crmd.messages import FenceRecord as ShownRecord
from crmd.outbox import Outbox, Say
from crmd.peer_messages import NO_TERM, FencingHere, OfFencer, Term
from crmd.recorded.cib_view import CibView
from crmd.recorded.fencing_link import AgentRuns, devices_of
from heartbeat.messages import Reset
from ipc import exit_codes
from ipc.note import Note
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.units import Milliseconds, WallSeconds
from lrmd.messages import KillOnce, Ran, RunOnce
from stonith.device import FenceAction
from stonith.events import (
    DevicesChanged,
    ExecutorLost,
    FenceConfirmed,
    FencedAlive,
    FenceRequested,
    FencerEvent,
    FencerMembers,
    FencingDone,
    HistoryCleaned,
    HistoryWanted,
    KillAgent,
    OwnReset,
    OwnResetsKnown,
    PeerSaid,
    RecordChanged,
    ResetOrdered,
    RunAgent,
    SendFencer,
)
from stonith.fenced_past import FencedPast, Instant
from stonith.fencer import Fencer
from stonith.messages import CLUSTER, FenceRecord, FencerMessage, ShareRecords


class Asked(msgspec.Struct, frozen=True):
    """Who asked: the DC's transition (its own number), or a tool at node `origin` (the tool's number)."""

    term: Term
    number: int
    origin: str = ""
    asker: str = ""
    """Who used the tool; a node of release 0.1 does not say that."""
    why: str = ""
    """The DC's reason."""

    @property
    def client(self) -> str:
        """As the history names it."""
        return (self.asker or f"tool on {self.origin}") if self.origin else CLUSTER


class FencingOver(msgspec.Struct, frozen=True, tag=True):
    """Effect: the fencer's word about a request."""

    asked: Asked
    done: FencingDone


class LocalFencer:
    """Owns the numbers of requests: the fencer answers each exactly once."""

    def __init__(self, outbox: Outbox[FencingOver], fencer: Fencer, cib: CibView, open_orders: OpenOrders) -> None:
        self._outbox = outbox
        self._fencer = fencer
        self._cib = cib
        self._open_orders = open_orders
        self._agents = AgentRuns()
        self._past = FencedPast(fencer.node)
        self.own_end = ""
        """Who says that this node was fenced, which it was not."""
        self._ended: dict[str, int] = {}
        """The newest life of each node that this node's fencer knows to be over."""
        self._asked: dict[int, Asked] = {}
        self._last = 0
        self._devices: DevicesChanged | None = None
        self._names: dict[str, str] = {}
        """Of the configured nodes, by what they are in small letters: people spell them as they like."""
        self._own_resets: tuple[OwnReset, ...] = ()
        self._connected = False
        self._waiting: list[RunOnce] = []
        """Agents to run as soon as lrmd is there: what is sent to nobody is never answered."""

    def records(self, target: str) -> tuple[FenceRecord, ...]:
        """The history, newest first."""
        return self._fencer.records(target)

    def history(self, request: FenceHistory, user: str, now: Milliseconds) -> FenceRecords | Failed:
        """The answer to a tool that wants to see the history, or to have it cleaned up."""
        if request.cleanup:
            if not may_change_status(self._cib.document, Subject.of(user), request.target):
                text = "the access lists do not let you clean up the history of fencing"
                return Failed(request.id, exit_codes.INSUFFICIENT_PRIVILEGES, text)
            self._give(HistoryCleaned(request.target), now)
        shown = tuple(ShownRecord.of(record) for record in self.records(request.target))
        return FenceRecords(request.id, shown, self._past.until(request.target, self._instant(now)))

    def _instant(self, now: Milliseconds) -> Instant:
        return Instant(now, WallSeconds(self._cib.wall))

    def configure(self, now: Milliseconds) -> bool:
        """The configuration may have other devices or levels; if it has, what failed is worth a new attempt at once."""
        document = self._cib.document
        self._names = {name.lower(): name for name in (*self._cib.remote_nodes(), *voters(document))}
        options = self._cib.options()
        devices = devices_of(document, concurrent=options.concurrent_fencing, watchdog_ms=options.watchdog_timeout_ms)
        if devices == self._devices:
            return False
        self._devices = devices
        self._give(devices, now)
        return True

    def members(self, names: tuple[str, ...], lives: dict[str, int], now: Milliseconds, *, asks: bool) -> None:
        """Another view; `lives`: in which life each node was last seen; `asks`: all may be asked for the history."""
        self._past.members_changed({name: lives.get(name, 0) for name in names}, self._instant(now))
        self._give(FencerMembers(names, tuple(lives.items()), asks), now)

    def wants_history(self, of: tuple[str, ...], now: Milliseconds) -> None:
        """Ask these members, unless somebody was asked before."""
        self._give(HistoryWanted(of), now)

    def own_resets(self, nodes: tuple[OwnReset, ...], now: Milliseconds) -> None:
        """Who resets himself, and since when he is alone."""
        self._own_resets = nodes
        self._tell_own_resets(now)

    def _tell_own_resets(self, now: Milliseconds) -> None:
        """Not of nodes that stopped and left services running: their watchdogs are not armed any more, also where their
        goodbye was not heard. The mark that names them was written before that."""
        marked = [mark.node for mark in self._cib.left_running()] if self._own_resets else []
        self._give(OwnResetsKnown(tuple(each for each in self._own_resets if each.name not in marked)), now)

    @property
    def resets(self) -> tuple[str, ...]:
        """The nodes whose reset this node's fencer has not heard the end of."""
        return self._fencer.resets

    def known(self, lives: dict[str, int]) -> FencingHere:
        """What the DC must know: what the fencer is at, and which of the nodes' last lives are over."""
        ended = ((name, life) for name, life in self._ended.items() if lives.get(name, life) == life)
        return FencingHere(self.resets, tuple(ended))

    def request(
        self,
        asked: Asked,
        target: str,
        action: FenceAction,
        timeout_ms: int,
        delay_ms: int,
        now: Milliseconds,
        head_start_ms: int = 0,
    ) -> None:
        """Have a node fenced."""
        self._last += 1
        self._asked[self._last] = asked
        target = self._names.get(target.lower(), target)
        if self._own_resets:
            self._tell_own_resets(now)
        event = FenceRequested(
            self._last, target, action, timeout_ms, asked.client, WallSeconds(self._cib.wall), delay_ms, head_start_ms,
            asked.why,
        )  # fmt: skip
        self._give(event, now)

    def confirm(self, asked: Asked, target: str, now: Milliseconds) -> None:
        """A person says that a node is down."""
        self._last += 1
        self._asked[self._last] = asked
        target = self._names.get(target.lower(), target)
        self._give(FenceConfirmed(self._last, target, asked.client, WallSeconds(self._cib.wall)), now)

    def peer(self, sender: str, message: FencerMessage, now: Milliseconds) -> None:
        """Another member's fencer said something."""
        self._give(PeerSaid(sender, message), now)

    def ran(self, answer: Ran, now: Milliseconds) -> bool:
        """lrmd ran an agent; False if it was not a fence agent of ours."""
        event = self._agents.ran(answer, self._cib.wall)
        if event is None:
            return False
        self._give(event, now)
        return True

    def executor_connected(self) -> None:
        """lrmd is there: run what waits for it."""
        self._connected = True
        for message in self._waiting:
            self._outbox.put(ToExecutor(message))
        self._waiting.clear()

    def executor_lost(self, now: Milliseconds) -> None:
        """lrmd died."""
        self._connected = False
        self._waiting.clear()
        self._agents.lost()
        self._give(ExecutorLost(), now)

    def fired(self, name: str, now: Milliseconds) -> None:
        """A timer that is not the controller's fired."""
        self._give(TimerFired(name), now)

    def _give(self, event: FencerEvent, now: Milliseconds) -> None:
        over: list[FencingOver] = []
        for effect in self._fencer.handle(event, now):
            match effect:
                case RunAgent():
                    request = self._open_orders.next_request()
                    self._execute(self._agents.begin(request, effect))
                case KillAgent(run):
                    old = self._agents.request_of(run)
                    if old is not None:
                        self._kill(old)
                case FencingDone():
                    # Lives of remote machines are not numbered here: this would stand for all that follow.
                    if effect.ok and effect.action != "on" and not self._cib.is_remote(effect.target):
                        self._ended[effect.target] = effect.life
                    # Done for another member (0) it belongs to whoever is DC by now.
                    asked = self._asked.pop(effect.id, None) if effect.id else Asked(NO_TERM, 0)
                    if asked is not None:
                        over.append(FencingOver(asked, effect))
                case SendFencer(to, message):
                    self._outbox.put(Say(to, OfFencer(message)))
                case FencedAlive(reason):
                    self.own_end = reason
                case ResetOrdered(reason):
                    self._outbox.put(ToHeartbeat(Reset(reason)))
                case SetTimer() | CancelTimer() | Note():
                    self._outbox.put(effect)
                case RecordChanged(record):
                    self._past.recorded(record, None if _is_history(event) else self._instant(now))
                    self._outbox.put(FencingRecorded(record))
        # Members hear of it before anything that this node does about it.
        for each in over:
            self._outbox.put(each)

    def _execute(self, message: RunOnce) -> None:
        if self._connected:
            self._outbox.put(ToExecutor(message))
        else:
            self._waiting.append(message)

    def _kill(self, request: int) -> None:
        self._waiting = [message for message in self._waiting if message.request != request]
        self._outbox.put(ToExecutor(KillOnce(request)))


def _is_history(event: FencerEvent) -> bool:
    return isinstance(event, PeerSaid) and isinstance(event.message, ShareRecords) and not event.message.fresh
