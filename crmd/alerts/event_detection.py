"""Derives alert events from the controller's events and effects.

Each kind of alert is sent by the same nodes as in Pacemaker:

- node: every member that sees a node join or leave, including remote, guest and bundle nodes. A starting node does not
  report the existing members. A long pause is reported by the node that paused.
- fencing: every member, when the operation finishes.
- resource: the node that ran the operation or, for a remote node, the member that is connected to it.
- attribute: the DC, which writes the attribute.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cib.configuration import node_id
from cib.document import Document
from cib.status import classify
from cib.typed_views.change_events import AttributeChanged
from crmd.alerts.events import AlertEvent, attribute_event, fencing_event, node_event, pause_event, resource_event
from crmd.alerts.remote_node_changes import RemoteWatch
from crmd.events import CibPatched, Effect, Event, FencingRecorded, FromExecutor, FromHeartbeat, FromLink
from crmd.peer_messages import RemoteState, ResultKey, Results, result_key
from heartbeat.messages import LongPause, Member, View, ViewInstalled, ViewLost, Welcome
from ipc.time_units import WallSeconds
from lrmd.messages import Finished
from stonith.messages import FenceRecord

RESULTS_KNOWN = 1000
"""The number of results remembered to detect duplicates. An executor repeats a result until it is in the CIB."""


class AlertWatch:
    """Detects alert events on one node and suppresses duplicates."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._members: frozenset[Member] | None = None
        """The members of the last view, or None before the first view."""
        self._since = 0
        """The Unix time since which this node has been a member, or 0 while it is not."""
        self._fencing: set[str] = set()
        """The keys of unfinished fencing operations."""
        self._results: dict[tuple[str, str, ResultKey], None] = {}
        self._remotes = RemoteWatch()

    def detect(
        self, event: Event, effects: Sequence[Effect], document: Document, wall: WallSeconds, *, attributes: bool
    ) -> list[AlertEvent]:
        """Return the alerts to raise after the controller has handled an event.

        `effects` is the controller's output for that event, and `document` is the resulting CIB. Set `attributes` to
        include alerts for node attribute changes. They are optional because detecting them requires analysing every CIB
        patch.
        """
        told: list[AlertEvent] = []
        match event:
            case FromHeartbeat(ViewInstalled(view) | Welcome(view=View() as view)):
                told += self._membership(frozenset(view.members), document, wall)
            case FromHeartbeat(ViewLost()):
                self._since = 0
            case FromHeartbeat(LongPause(text)):
                told.append(pause_event(self._node, node_id(document, self._node), text))
            case FromExecutor(Finished() as result):
                told += self._result(self._node, result)
            case FromLink(link, Results(results) | RemoteState(unrecorded=results)):
                told += (each for result in results for each in self._result(link.node, result))
            case _:
                pass
        for effect in effects:
            if isinstance(effect, FencingRecorded):
                told += self._fenced(effect.record)
            elif isinstance(effect, CibPatched) and attributes:
                told += _attributes(effect, document)
        for node, what, _ in self._remotes.changes(effects, document):
            told.append(node_event(node, node, "member" if what == "came" else "lost"))
        return told

    def _membership(self, now: frozenset[Member], document: Document, wall: WallSeconds) -> Iterator[AlertEvent]:
        before, self._members = self._members, now
        self._since = self._since or wall
        if before is None:
            return
        # A node that restarted unnoticed is a new member, so it is reported as both lost and joined.
        for member in sorted(before - now):
            yield node_event(member.name, node_id(document, member.name), "lost")
        for member in sorted(now - before):
            yield node_event(member.name, node_id(document, member.name), "member")

    def _result(self, node: str, result: Finished) -> Iterator[AlertEvent]:
        key = (node, result.operation.resource, result_key(result))
        if key in self._results:
            return
        self._results[key] = None
        if len(self._results) > RESULTS_KNOWN:
            del self._results[next(iter(self._results))]
        event = resource_event(node, result)
        if event is not None:
            yield event

    def _fenced(self, record: FenceRecord) -> Iterator[AlertEvent]:
        if not record.state.is_over:
            self._fencing.add(record.key)
            return
        # A joining node receives the whole fencing history. Other nodes have already reported the older operations.
        if record.key in self._fencing or (self._since and record.completed_at >= self._since):
            yield fencing_event(record)
        self._fencing.discard(record.key)


def _attributes(patched: CibPatched, document: Document) -> Iterator[AlertEvent]:
    for change in classify(patched.patch, document):
        if isinstance(change, AttributeChanged):
            yield attribute_event(change.node, node_id(document, change.node), change.name, change.value or "")
