"""Records the loss of a node and its fencing as one incident, in whichever order they are reported."""

from __future__ import annotations

from msgspec.structs import replace

from crmd.incidents.grouping import OpenIncidents
from crmd.incidents.input_events import Fenced, FencingBegan, NodeLost
from crmd.incidents.records import Incident
from crmd.running_drill_record import DrillMark
from pengine.causes.incident_events import Cause, Code, Interruption, Occurrence


class NodeLosses:
    """Assigns node losses and fencing operations to incidents.

    It tracks which nodes are absent, are being fenced, or are taken down on purpose by a live failure drill.
    """

    def __init__(self, node: str, incidents: OpenIncidents) -> None:
        self._node = node
        self._incidents = incidents
        self.absent: set[str] = set()
        self.loss_expected: set[str] = set()
        """Nodes that have been fenced, and that the membership has not yet reported as lost."""
        self._fencing: dict[str, FencingBegan] = {}
        self._unfenced: set[str] = set()
        """Nodes that were lost and have not been fenced since. They may have returned."""
        self._overtaken: set[str] = set()
        """Nodes that rejoined during their fencing, which may still power them off."""
        self._drills: dict[str, Occurrence] = {}
        """The last drill of each node."""
        self._to_be_reset = ""
        """The node that a drill resets, until it is back. A second loss is not planned."""

    def drill_changed(self, mark: DrillMark | None) -> None:
        """Record that a live failure drill has started or ended.

        `mark` describes the running drill, and is None if the drill has ended.
        """
        self._to_be_reset = mark.node if mark is not None and mark.kind == "reset" else ""
        if mark is not None:
            self._drills[mark.node] = Occurrence(Code.DRILL, mark.node, task=mark.kind, user=mark.user)

    def with_drill(self, cause: Cause) -> Cause:
        """Return the cause to record for an incident.

        If a live failure drill made the change that `cause` describes, the result names the drill.
        """
        drill = self._drills.get(cause.event.node)
        if not cause.by_drill or drill is None or (cause.event.code == Code.SHUTDOWN and drill.task != "stop"):
            return cause
        return replace(cause, event=drill)

    def joined(self, node: str) -> None:
        """Note that a node has joined."""
        if node == self._to_be_reset and node in self.absent:
            self._to_be_reset = ""
        self.absent.discard(node)
        if self._fencing.pop(node, None) is not None and node in self._unfenced:
            self._overtaken.add(node)
        self.loss_expected.discard(node)

    def fencing_began(self, fact: FencingBegan) -> None:
        """Note a fencing operation in progress."""
        self._fencing.setdefault(fact.node, fact)

    def fencing_cancelled(self, node: str) -> None:
        self._fencing.pop(node, None)
        self._overtaken.discard(node)

    def awaits_fencing(self, incident: Incident) -> bool:
        """Return whether an incident must stay open, because a node that has rejoined may still be powered off."""
        return any(self._incidents.of_node.get(node) is incident for node in self._overtaken)

    def lost(self, fact: NodeLost) -> Incident | None:
        """Add a node's loss to an incident, and return that incident.

        Return None if the loss is only the result of a fencing that is already recorded.
        """
        node = fact.node
        if node in self.loss_expected:
            self.loss_expected.discard(node)
            return None
        began, incident = self._fencing.get(node), self._current(node, fact.at)
        if incident is None and began is not None and began.user:
            incident = self._incidents.begin(began.at, Occurrence(Code.FENCING_REQUESTED, node, user=began.user))
        is_new = incident is None
        incident = self._add(incident, fact.at, fact.event, is_planned=node == self._to_be_reset)
        if is_new:
            incident.detection_ms = fact.at - fact.heard_at
        if is_new and (began is not None or fact.is_guest):
            since = began.at if began is not None else fact.heard_at
            self._incidents.untraced.append((Interruption("", node, since, fact.at), incident))
        self._incidents.of_node |= dict.fromkeys(fact.inside, incident)
        self._unfenced.add(node)
        self.absent |= {node} - {self._node}
        return incident

    def fenced(self, fact: Fenced) -> Incident:
        """Return the incident to which the outcome of a fencing operation belongs."""
        node = fact.event.node
        began, current = self._fencing.pop(node, None), self._current(node, fact.at)
        self._overtaken.discard(node)
        incident = self._add(current, fact.at, fact.event, is_planned=fact.is_off and self._is_reset(current, node))
        incident.key = incident.key or fact.key
        if current is None and not fact.event.user:
            since = began.at if began is not None else fact.at
            self._incidents.untraced.append((Interruption("", node, since, fact.at), incident))
        if fact.is_off:
            was_lost = node in self.absent or (current is not None and node in self._unfenced and not fact.is_in_view)
            if not was_lost and node != self._node:
                self.loss_expected.add(node)
                self.absent.add(node)
            self._unfenced.discard(node)
        return incident

    def _is_reset(self, incident: Incident | None, node: str) -> bool:
        return incident is not None and incident.steps[0].event == self._drills.get(node)

    def _current(self, node: str, at: int) -> Incident | None:
        incident = self._incidents.of_node.get(node)
        if incident is not None:
            has_failed = incident.steps[-1].event.code == Code.FENCING_FAILED
            is_awaited = any(each.lost_with == node and not each.down_at for each in incident.outages)
            if (
                node in self.absent
                or node in self._overtaken
                or has_failed
                or (node in self._unfenced and (is_awaited or not incident.is_resting))
            ):
                return incident
        return self._incidents.begin(at, self._drills[node]) if node == self._to_be_reset else None

    def _add(self, incident: Incident | None, at: int, event: Occurrence, *, is_planned: bool) -> Incident:
        incident = self._incidents.of_node[event.node] = self._incidents.add(incident, at, event, is_planned=is_planned)
        if event.node not in incident.nodes:
            incident.nodes.append(event.node)
        return incident
