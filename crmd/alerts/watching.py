"""What happened that can be told, from what the controller hears and does. Each event is told where Pacemaker does it:

node        by every node that sees it come or go; a node that starts tells nothing of those that it finds;
            so of remote, guest and bundle nodes; a long pause by the node that made it
fencing     by every node, when it is over
resource    by the node whose executor ran the operation; of a remote node by the member that is connected to it
attribute   by the DC, which writes it
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cib.configuration import node_id
from cib.document import Document
from cib.status import classify
from cib.typed.changes import AttributeChanged
from crmd.alerts.events import AlertEvent, attribute_event, fencing_event, node_event, pause_event, resource_event
from crmd.alerts.remote_watch import RemoteWatch
from crmd.events import CibPatched, Effect, Event, FencingRecorded, FromExecutor, FromHeartbeat, FromLink
from crmd.peer_messages import RemoteState, ResultKey, Results, result_key
from heartbeat.messages import LongPause, Member, View, ViewInstalled, ViewLost, Welcome
from ipc.units import WallSeconds
from lrmd.messages import Finished
from stonith.messages import FenceRecord

RESULTS_KNOWN = 1000
"""An executor reports a result again until it is in the CIB, which it is soon."""


class AlertWatch:
    """Knows what was told, so that nothing is told twice."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._members: frozenset[Member] | None = None
        """None: this controller has seen no view yet."""
        self._since = 0
        """Since when this controller has known its node to be in a view, in wall clock seconds; 0: it is in none."""
        self._fencing: set[str] = set()
        """Keys of records that are not over."""
        self._results: dict[tuple[str, str, ResultKey], None] = {}
        self._remotes = RemoteWatch()

    def see(
        self, event: Event, effects: Sequence[Effect], document: Document, wall: WallSeconds, *, attributes: bool
    ) -> list[AlertEvent]:
        """What is to be told of one event and of what the controller made of it; `document` is the one after it.

        `attributes`: whether changes of attributes are told here, which costs a look at each patch.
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
        for node, what, _ in self._remotes.news(effects, document):
            told.append(node_event(node, node, "member" if what == "came" else "lost"))
        return told

    def _membership(self, now: frozenset[Member], document: Document, wall: WallSeconds) -> Iterator[AlertEvent]:
        before, self._members = self._members, now
        self._since = self._since or wall
        if before is None:
            return
        # A node that was restarted faster than anybody noticed is another member: it is told as gone and come.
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
        # A node that comes is given the whole history; what was over by then others have told.
        if record.key in self._fencing or (self._since and record.completed_at >= self._since):
            yield fencing_event(record)
        self._fencing.discard(record.key)


def _attributes(patched: CibPatched, document: Document) -> Iterator[AlertEvent]:
    for change in classify(patched.patch, document):
        if isinstance(change, AttributeChanged):
            yield attribute_event(change.node, node_id(document, change.node), change.name, change.value or "")
