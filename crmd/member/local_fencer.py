"""Connects the fencer to the controller, which runs its agents through lrmd and carries its messages."""

from __future__ import annotations

import msgspec
from msgspec.structs import astuple, replace

from cib.access.acls import Subject, may_change_status
from cib.configuration import voters
from crmd.events import FencingRecorded, ToExecutor, ToHeartbeat
from crmd.member.executor_requests import ExecutorRequests
from crmd.messages import Failed, FenceHistory, FenceRecords
from crmd.messages import FenceRecord as ShownRecord
from crmd.outbox import Outbox, SendToMembers
from crmd.peer_messages import NO_TERM, FencerEnvelope, FencingHere, RemoteJoin, Term
from crmd.recorded.cib_view import CibView
from crmd.recorded.fencer_adapter import AgentRuns, devices_of
from crmd.recorded.remote_node_states import recorded_join, state_of
from heartbeat.messages import BarredDevice, Member, MemberDown, Reset
from ipc import exit_codes
from ipc.log.record import Note
from ipc.time_units import Milliseconds, WallSeconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from lrmd.messages import KillOnce, Ran, RunOnce
from stonith.device import FenceAction
from stonith.events import (
    BarsRestored,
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
    OwnResetsKnown,
    PeerSaid,
    PowerOffMeasured,
    PowerTested,
    QuorumLost,
    Race,
    RecordChanged,
    ResetOrdered,
    RunAgent,
    SendFencer,
    SilenceChanged,
    TargetAnswered,
    TargetDown,
    WatchdogPromise,
)
from stonith.fencer import Fencer
from stonith.last_fencing_times import Instant, LastFencingTimes
from stonith.messages import CLUSTER, FenceRecord, FencerMessage, PowerSource, ShareRecords


class FencingOrigin(msgspec.Struct, frozen=True):
    """The origin of a fencing request: the DC's transition, or a client on node `origin`."""

    term: Term
    number: int
    origin: str = ""
    asker: str = ""
    """A description of the client."""
    why: str = ""
    """The DC's reason for the fencing."""
    for_loss: bool = False
    """See `FenceRequested.for_loss`."""
    grace_ms: int = 0
    """See `FenceRequested.grace_ms`."""

    @property
    def client(self) -> str:
        """The requester's name in the fencing history."""
        return (self.asker or f"tool on {self.origin}") if self.origin else CLUSTER


class FencingOver(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that a fencing request has succeeded or failed."""

    asked: FencingOrigin
    done: FencingDone


class LocalFencer:
    """Drives the local fencer and matches each of its results to exactly one request."""

    def __init__(
        self, outbox: Outbox[FencingOver], fencer: Fencer, cib: CibView, open_orders: ExecutorRequests
    ) -> None:
        self._outbox = outbox
        self._fencer = fencer
        self._cib = cib
        self._open_orders = open_orders
        self._agents = AgentRuns()
        self._past = LastFencingTimes(fencer.node)
        self.fenced_alive_reason = ""
        """The report that this node was fenced although it is still running, or empty."""
        self.measurements: list[PowerOffMeasured] = []
        """The power-off times that the controller has not yet recorded."""
        self._ended: dict[str, int] = {}
        """The latest generation of each node that the local fencer knows to be fenced."""
        self._joins: dict[str, RemoteJoin | None] = {}
        """For each remote node that is being fenced, the join that was recorded when the fencing began."""
        self._ended_joins: dict[str, RemoteJoin] = {}
        self._asked: dict[int, FencingOrigin] = {}
        self._last = 0
        self._devices: DevicesChanged | None = None
        self._names: dict[str, str] = {}
        """The configured node names by their lower-case form, for case-insensitive lookup."""
        self._own_resets: tuple[WatchdogPromise, ...] = ()
        self._is_exiting = False
        self._connected = False
        self._waiting: list[RunOnce] = []
        """The agent calls that wait for lrmd to connect. If sent earlier, they would never be answered."""

    def records(self, target: str) -> tuple[FenceRecord, ...]:
        """Return the fencing history, newest first."""
        return self._fencer.records(target)

    def history(self, request: FenceHistory, user: str, now: Milliseconds) -> FenceRecords | Failed:
        """Answer a client's request to read or clean up the fencing history."""
        if request.cleanup:
            if not may_change_status(self._cib.document, Subject.of(user), request.target):
                text = "permission denied: the ACLs do not allow you to clean up the fencing history"
                return Failed(request.id, exit_codes.INSUFFICIENT_PRIVILEGES, text)
            self._dispatch(HistoryCleaned(request.target), now)
        shown = tuple(ShownRecord.of(record) for record in self.records(request.target))
        return FenceRecords(request.id, shown, self._past.until(request.target, self._instant(now)))

    def _instant(self, now: Milliseconds) -> Instant:
        return Instant(now, WallSeconds(self._cib.wall))

    @property
    def has_outdated_options(self) -> bool:
        """Whether the fencer's cluster options have changed. A rule can change them without a configuration change."""
        used, options = self._devices, self._cib.options()
        wanted = (options.concurrent_fencing, options.watchdog_timeout_ms, self._watches_power)
        return used is not None and (used.concurrent, used.watchdog_ms, used.watches_power) != wanted

    @property
    def _watches_power(self) -> bool:
        return self._cib.options().stonith_enabled and not self._is_exiting

    def stop_polling(self, now: Milliseconds) -> None:
        """Kill the power status queries, because lrmd would wait for them before it exits."""
        self._is_exiting = True
        self.configure(now)

    def configure(self, now: Milliseconds) -> bool:
        """Reload the fence devices and levels from the CIB, and return whether they changed."""
        document = self._cib.document
        self._names = {name.lower(): name for name in (*self._cib.remote_nodes(), *voters(document))}
        options = self._cib.options()
        devices = devices_of(document, concurrent=options.concurrent_fencing, watchdog_ms=options.watchdog_timeout_ms)
        devices = replace(devices, watches_power=self._watches_power)
        if devices == self._devices:
            return False
        self._devices = devices
        self._dispatch(devices, now)
        return True

    def members(self, names: tuple[str, ...], incarnations: dict[str, int], now: Milliseconds, *, asks: bool) -> None:
        """Pass a new membership to the fencer.

        `incarnations` holds each node's last known generation number, which changes when it restarts. If `asks` is
        true, the fencer may request the fencing history from all members.
        """
        self._past.members_changed({name: incarnations.get(name, 0) for name in names}, self._instant(now))
        self._dispatch(FencerMembers(names, tuple(incarnations.items()), asks), now)

    @property
    def sbd_devices(self) -> list[str]:
        """The names of the enabled SBD devices."""
        return [device.id for device in self._fencer.configuration.devices if device.is_sbd]

    def silence_changed(self, silent: tuple[Member, ...], now: Milliseconds) -> None:
        """Pass the members that have missed a few heartbeats to the fencer."""
        self._dispatch(SilenceChanged(tuple(member.name for member in silent)), now)

    def power_tested(self, event: PowerTested, now: Milliseconds) -> None:
        """Pass a power status from a fence device test to the fencer."""
        self._dispatch(event, now)

    @property
    def bars(self) -> tuple[BarredDevice, ...]:
        """The devices that are barred for a target."""
        return tuple(map(astuple, self._fencer.bars))

    def restore_bars(self, bars: tuple[BarredDevice, ...], now: Milliseconds) -> None:
        """Pass the bars of this node's previous controller to the fencer."""
        self._dispatch(BarsRestored(tuple(PowerSource(*bar) for bar in bars)), now)

    def quorum_lost(self, now: Milliseconds) -> None:
        """Withdraw the fencing of lost nodes, unless this node may fence without quorum."""
        if self.resets and self._cib.options().configured_quorum_policy != "ignore":
            self._dispatch(QuorumLost(), now)

    @property
    def lost_remotes(self) -> list[str]:
        """The remote nodes whose answer to a ping would withdraw their fencing."""
        return [name for name in self._fencer.lost_targets if name in self._cib.remote_nodes()]

    def remote_answered(self, node: str, now: Milliseconds) -> None:
        """Withdraw the fencing of a lost remote node that has answered a ping."""
        self._dispatch(TargetAnswered(node), now)

    def wants_history(self, of: tuple[str, ...], now: Milliseconds) -> None:
        """Request the fencing history from these members, unless it has already been requested."""
        self._dispatch(HistoryWanted(of), now)

    def own_resets(self, nodes: tuple[WatchdogPromise, ...], now: Milliseconds) -> None:
        """Record which nodes self-fence with a watchdog, and since when each has been isolated."""
        self._own_resets = nodes
        self._update_self_fencing(now)

    def _update_self_fencing(self, now: Milliseconds) -> None:
        """Pass to the fencer the nodes that can be relied on to reset themselves with a watchdog.

        A node that shut down and left its resources running is excluded, because its watchdog is disarmed. Such nodes
        are identified from a record that they write to the CIB before they stop. This works even if their shutdown
        message was lost.
        """
        marked = [mark.node for mark in self._cib.left_running()] if self._own_resets else []
        self._dispatch(OwnResetsKnown(tuple(each for each in self._own_resets if each.name not in marked)), now)

    @property
    def resets(self) -> tuple[str, ...]:
        """The nodes for which the local fencer has an unfinished fencing operation."""
        return self._fencer.resets

    def known(self, incarnations: dict[str, int]) -> FencingHere:
        """Return the local fencer's status, to be sent to the DC.

        It lists the nodes that are being fenced, and the nodes that were fenced and have not rejoined since.
        """
        ended = (
            (name, incarnation)
            for name, incarnation in self._ended.items()
            if incarnations.get(name, incarnation) == incarnation
        )
        return FencingHere(self.resets, tuple(ended), tuple(self._ended_joins.values()))

    def request(
        self,
        asked: FencingOrigin,
        target: str,
        action: FenceAction,
        timeout_ms: int,
        delay_ms: int,
        now: Milliseconds,
        race: Race | None = None,
    ) -> None:
        """Ask the fencer to fence or unfence a node."""
        self._last += 1
        self._asked[self._last] = asked
        target = self._names.get(target.lower(), target)
        if self._own_resets:
            self._update_self_fencing(now)
        event = FenceRequested(
            self._last, target, action, timeout_ms, asked.client, WallSeconds(self._cib.wall), delay_ms, race,
            asked.why, asked.for_loss, asked.grace_ms,
        )  # fmt: skip
        self._dispatch(event, now)

    def confirm(self, asked: FencingOrigin, target: str, now: Milliseconds) -> None:
        """Pass an administrator's confirmation that a node is down to the fencer."""
        self._last += 1
        self._asked[self._last] = asked
        target = self._names.get(target.lower(), target)
        self._dispatch(FenceConfirmed(self._last, target, asked.client, WallSeconds(self._cib.wall)), now)

    def peer(self, sender: str, message: FencerMessage, now: Milliseconds) -> None:
        """Pass a message from another member's fencer to the local one."""
        self._dispatch(PeerSaid(sender, message), now)

    def ran(self, answer: Ran, now: Milliseconds) -> bool:
        """Handle the result of an agent call. Return False if the fencer did not request it."""
        event = self._agents.ran(answer, self._cib.wall)
        if event is None:
            return False
        self._dispatch(event, now)
        return True

    def executor_connected(self) -> None:
        """Send the agent calls that were waiting for lrmd to connect."""
        self._connected = True
        for message in self._waiting:
            self._outbox.put(ToExecutor(message))
        self._waiting.clear()

    def executor_lost(self, now: Milliseconds) -> None:
        """Notify the fencer that its running agents were lost with lrmd."""
        self._connected = False
        self._waiting.clear()
        self._agents.lost()
        self._dispatch(ExecutorLost(), now)

    def fired(self, name: str, now: Milliseconds) -> None:
        """Pass an expired timer to the fencer."""
        self._dispatch(TimerFired(name), now)

    def _dispatch(self, event: FencerEvent, now: Milliseconds) -> None:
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
                    if effect.ok and effect.action != "on":
                        self._record_success(effect)
                    # ID 0 is an operation performed for another member, whose result belongs to the current DC.
                    asked = self._asked.pop(effect.id, None) if effect.id else FencingOrigin(NO_TERM, 0)
                    if asked is not None:
                        over.append(FencingOver(asked, effect))
                case SendFencer(to, message):
                    self._outbox.put(SendToMembers(to, FencerEnvelope(message)))
                case FencedAlive(reason):
                    self.fenced_alive_reason = reason
                case TargetDown(target, life):
                    self._outbox.put(ToHeartbeat(MemberDown(Member(target, life))))
                case ResetOrdered(reason):
                    self._outbox.put(ToHeartbeat(Reset(reason)))
                case PowerOffMeasured():
                    self.measurements.append(effect)
                case SetTimer() | CancelTimer() | Note():
                    self._outbox.put(effect)
                case RecordChanged(record):
                    self._past.recorded(record, None if _is_history(event) else self._instant(now))
                    self._outbox.put(FencingRecorded(record))
        remotes = filter(self._cib.is_remote, self.resets)
        self._joins = {name: self._joins.get(name, recorded_join(state_of(self._cib, name))) for name in remotes}
        # Notify the other members before this node acts on the result.
        for each in over:
            self._outbox.put(each)

    def _record_success(self, done: FencingDone) -> None:
        if not self._cib.is_remote(done.target):
            self._ended[done.target] = done.life
        elif (join := self._joins.get(done.target)) is not None:
            self._ended_joins[done.target] = join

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
