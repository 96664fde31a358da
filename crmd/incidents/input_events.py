"""The observations from which incidents are built. Times are milliseconds since the epoch on the local clock."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from cib.configuration import bundle_nodes, fenceable_nodes
from cib.document import Document
from cib.typed_views.status_view import node_states, remote_states
from cib.values.attribute_names import base_name
from crmd import running_drill_record
from crmd.alerts.remote_node_changes import RemoteNodeChange, RemoteWatch
from crmd.events import CibPatched, CibReplaced, Effect, Event, FencingRecorded, FromHeartbeat, Paused
from crmd.incidents.records import SILENT
from crmd.remote_messages import silence_ms
from heartbeat.messages import Member, SettingsChanged, ViewInstalled, ViewLost, Welcome, unheard
from ipc.access.secret_masking import masked_output
from lrmd.messages import OperationStatus
from pengine.causes.incident_events import Code, Occurrence, Result
from stonith.messages import MANUAL, FenceRecord

CLOCKS_APART_MS = 120_000
"""Another node's timestamp is used only if it is within this distance of the local estimate."""
PENDING_ROUNDING_MS = 1000
"""The start time of a pending operation may be this late, because the DC rounds the operation's age down."""


class OperationEnded(Struct, frozen=True):
    """A resource operation result, as input for incident detection.

    Despite the class name, it is also used for a stop or demote operation that is still running, once the CIB records
    it as pending.
    """

    at: int
    began: int
    """The earliest time at which the operation may have started."""
    node: str
    resource: str
    task: str
    interval_ms: int
    """For a recurring monitor, the time from its last successful run to `began`."""
    has_failed: bool
    exit_reason: str
    key: str
    rc: int = 0
    status: int = 0
    bundle: str = ""
    part: str = ""
    guest: str = ""
    has_sibling: bool = False
    """See `Result` for `bundle`, `part`, `guest` and `has_sibling`."""

    @property
    def failure(self) -> Occurrence:
        """An "operation failed" event for an incident's timeline. It is meaningful only if `has_failed` is true."""
        code = Code.OPERATION_FAILED
        return Occurrence(code, self.node, self.resource, self.task, self.rc, self.status, detail=self.exit_reason)


class NodeLost(Struct, frozen=True):
    """A node has left without a clean shutdown."""

    at: int
    node: str
    heard_at: int
    why: str = ""
    """For display. Empty if nothing is known except that its heartbeats stopped."""
    inside: tuple[str, ...] = ()
    """The bundle nodes whose containers ran on the lost node."""
    is_guest: bool = False
    was_fenced: bool = False
    """Whether the loss was detected because the CIB records the guest node as fenced."""

    @property
    def event(self) -> Occurrence:
        """The loss of the node, as an event for an incident's timeline."""
        return Occurrence(Code.NODE_LOST, self.node, value=None if self.why else SILENT, detail=self.why)


class OutOfView(Struct, frozen=True):
    """The local node dropped out of the cluster membership, for example because it stalled.

    It records this itself, because it is possible that no other node did.
    """

    at: int
    ran_at: int
    """The last time at which the node is known to have been running."""
    why: str


class FencingCancelled(Struct, frozen=True):
    """A fencing operation ended without effect, because its target rejoined."""

    at: int
    node: str


class Fenced(Struct, frozen=True):
    """An attempt to fence a node has ended."""

    at: int
    event: Occurrence
    inside: tuple[str, ...] = ()
    """See `NodeLost`."""
    key: str = ""
    """Identifies the fencing operation on all nodes."""
    is_in_view: bool = False
    """Whether the fenced incarnation is a member, so that its loss is still to be reported."""

    @property
    def is_off(self) -> bool:
        """Whether the fencing succeeded."""
        return self.event.code != Code.FENCING_FAILED


class FencingBegan(Struct, frozen=True):
    """An attempt to fence a node has begun. `user` is empty if the scheduler ordered it."""

    at: int
    node: str
    user: str = ""


class NodeJoined(Struct, frozen=True):
    """A node joined or rejoined the cluster."""

    at: int
    node: str


class PeersRan(Struct, frozen=True):
    """An input for incident detection, which states that another node's controller has been running since the time
    `at`.
    """

    at: int


class DrillChanged(Struct, frozen=True):
    """A live failure drill has started or ended. `mark` describes the drill, and is None if it has ended."""

    at: int
    mark: running_drill_record.DrillMark | None


Fact = (
    OperationEnded
    | NodeLost
    | OutOfView
    | FencingBegan
    | FencingCancelled
    | Fenced
    | NodeJoined
    | PeersRan
    | DrillChanged
)


def fact_from_result(result: Result) -> OperationEnded:
    """Convert an operation result, which the scheduler process found in a CIB patch, into input for incident
    detection.
    """
    entry = result.entry
    latest, named = result.at_ms - entry.exec_ms, entry.last_rc_change * 1000
    began = min(latest, named) if abs(latest - named) < CLOCKS_APART_MS else latest - 1000
    if entry.status == OperationStatus.PENDING:
        began -= PENDING_ROUNDING_MS
    interval_ms = max(entry.interval_ms, named - result.last_success * 1000 if result.last_success else 0)
    task = "probe" if entry.operation == "monitor" and not entry.interval_ms else entry.operation
    key = f"{entry.node} {entry.resource} {entry.call_id} {entry.last_rc_change}"  # Call IDs restart at boot.
    resource = base_name(entry.resource)
    reason = masked_output(entry.exit_reason)  # Users who may not read secrets can read the incidents.
    return OperationEnded(
        result.at_ms, began, entry.node, resource, task, interval_ms, entry.has_failed, reason, key,
        entry.rc, entry.status, result.bundle, result.part, result.guest, result.has_sibling,
    )  # fmt: skip


class FactCollector:
    """Extracts membership, fencing and drill observations from the controller's events and effects."""

    def __init__(self, deadtime_ms: int) -> None:
        self._deadtime_ms = deadtime_ms
        self._members: frozenset[str] | None = None
        self._pause = (0, 0)
        """When this controller's last long pause began and ended."""
        self._fencing: set[str] = set()
        """The fencing records seen as pending.

        This separates new results from the history that a joining node receives.
        """
        self._incarnations: tuple[Member, ...] = ()
        self._remotes = RemoteWatch()
        self._drill: running_drill_record.DrillMark | None = None

    def facts(self, event: Event, effects: Sequence[Effect], document: Document, at: int, now: int) -> Iterator[Fact]:
        """Yield the membership, fencing and drill changes that a controller event and its effects reveal.

        `at` and `now` are the same moment on the wall clock and the monotonic clock.
        """
        if isinstance(event, FromHeartbeat) and isinstance(event.message, ViewInstalled):
            yield from self._from_view(event.message, document, at, now)
        elif isinstance(event, FromHeartbeat) and isinstance(event.message, Welcome) and event.message.view:
            self._members = frozenset(event.message.view.names)
            self._incarnations = event.message.view.members
        elif isinstance(event, Paused):
            self._pause = at - event.duration_ms, at
        elif isinstance(event, FromHeartbeat) and isinstance(event.message, ViewLost) and self._members:
            began, ended = self._pause
            why = event.message.reason.replace("this node", "the node")  # The text is also shown on other nodes.
            yield OutOfView(at, began if at - ended <= self._deadtime_ms else at, why)
        elif isinstance(event, FromHeartbeat) and isinstance(event.message, SettingsChanged):
            self._deadtime_ms = event.message.settings.deadtime_ms
        for effect in effects:
            if isinstance(effect, FencingRecorded):
                yield from self._from_fencing_record(effect.record, document, at)
            may_differ = isinstance(effect, CibReplaced) or (
                isinstance(effect, CibPatched) and effect.patch.changes_configuration
            )
            if may_differ and (mark := running_drill_record.read(document)) != self._drill:
                self._drill = mark
                yield DrillChanged(at, mark)

        for news in self._remotes.changes(effects, document):
            yield from self._from_remote_change(news, document, at)

    def _from_remote_change(self, news: RemoteNodeChange, document: Document, at: int) -> Iterator[Fact]:
        node = news.node
        if node in bundle_nodes(document):
            return  # The failure of its container or host is recorded instead.
        if news.what == "came":
            yield NodeJoined(at, node)
        if news.what == "fenced" and node in fenceable_nodes(document):
            return  # The fencing record reports this loss.
        if news.what in ("lost", "fenced"):
            # One timeout passed before the link was lost, and another during reconnection.
            heard_at, is_guest = at - 2 * silence_ms(self._deadtime_ms), node not in fenceable_nodes(document)
            yield NodeLost(at, node, heard_at, news.why, _inside(document, node), is_guest, news.what == "fenced")

    def _from_view(self, message: ViewInstalled, document: Document, at: int, now: int) -> Iterator[Fact]:
        before, self._members = self._members, frozenset(message.view.names)
        self._incarnations = message.view.members
        heard_at = at - now + (message.heard_at or (message.detected_at or now) - self._deadtime_ms)
        for node in message.lost:
            if _was_released(document, node):
                continue
            why = unheard(node, message.deaf) or ("it restarted" if node in self._members else "")
            yield NodeLost(at, node, heard_at, why, _inside(document, node))
        for node in sorted(self._members - (before - set(message.lost) if before is not None else self._members)):
            yield NodeJoined(at, node)

    def _from_fencing_record(self, record: FenceRecord, document: Document, at: int) -> Iterator[Fact]:
        if record.action == "on":
            return
        node, user = record.target, "" if record.why else record.client
        if not record.state.is_over:
            self._fencing.add(record.key)
            yield FencingBegan(at, node, user)
            return
        is_new = record.key in self._fencing or abs(record.completed_at * 1000 - at) < 2000
        self._fencing.discard(record.key)
        if is_new and record.cancelled:
            yield FencingCancelled(at, node)
        if not is_new or record.cancelled:
            return
        if not record.state.succeeded:
            event = Occurrence(Code.FENCING_FAILED, node, user=user, value=record.state.value, detail=record.reason)
        elif record.device == MANUAL:
            event = Occurrence(Code.CONFIRMED_OFF, node, user=record.client)
        else:
            event = Occurrence(Code.FENCED, node, user=user)
        yield Fenced(at, event, _inside(document, node), record.key, Member(node, record.life) in self._incarnations)


def _was_released(document: Document, node: str) -> bool:
    """Return whether the CIB shows that the DC has approved a node's clean shutdown.

    This check is needed because the new membership can arrive before the node's own announcement that it is leaving.
    """
    rows = (row for row in node_states(document) if row.uname == node)
    return any(row.in_ccm and row.expected == "down" and row.join != "pending" for row in rows)


def _inside(document: Document, host: str) -> tuple[str, ...]:
    return tuple(each.name for each in remote_states(document) if each.host == host)
