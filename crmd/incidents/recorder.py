"""The pure core of incident tracking, which the daemon and the simulator both drive.

The shell reports each event of the controller. Soon after a relevant one it sends the scheduler's worker a `Look`, and
then `Trace` requests until no cause is wanted. Times are milliseconds since the epoch.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from cib.document import Document
from cib.patches.patch import Patch
from cib.replication.events import Persist
from cib.replication.version_history import ChainEntry
from cib.typed_views.status_view import node_states
from crmd.events import CibPatched, CibReplaced, Effect, Event, StateChanged
from crmd.incidents.input_events import Fact, FactCollector, NodeLost, PeersRan, fact_from_result
from crmd.incidents.outage_detection import IncidentBuilder
from crmd.incidents.records import Incident
from crmd.messages import ClusterState
from crmd.request_origin import one_line
from ipc.change_intent import common_intent
from pengine.causes.incident_events import Cause, Code
from pengine.wire import Look, Seen, Trace

PAUSE_MS = 250
"""The delay between a change and the next `Look`, which lets the resulting scheduler run go first."""
SMALL = 100
"""In a cluster with more services than this, causes are traced only while it is idle."""
BACKLOG_MS = 60_000
"""Once interruptions have accumulated for this long, their causes are traced even in a busy cluster.

Otherwise a cluster that never rests would keep all its incidents open, and lose the inputs that show their causes.
"""


class IncidentRecorder:
    """Buffers cluster events for incident detection.

    When the scheduler process reports the state of each service, the events and states are used to update the
    incidents.
    """

    def __init__(self, node: str, deadtime_ms: int) -> None:
        self._node = node
        self._collector = FactCollector(deadtime_ms)
        self._facts: list[Fact] = []
        self.document: Document | None = None
        self._changed_at = 0
        self._has_open = False
        self._needs_witness = True
        """Whether this node's absence may still count as an outage. A starting node can be alone at first."""
        self._unrecorded: set[tuple[str, int]] = set()
        """The lost members that the local CIB still shows as online, as `_online_members` returns them."""
        self._asked: tuple[ClusterState, int, int, int] | None = None
        """The state, the time, the time of the first change, and the number of facts at the last `Look`."""
        self._history: tuple[ChainEntry, ...] = ()
        """The recent configuration versions, with their intents."""
        self.state: ClusterState | None = None
        self.seen: Seen | None = None
        """The last answer to a `Look`."""

    def observe(self, event: Event, effects: Sequence[Effect], document: Document, at: int, now: int) -> bool:
        """Record a controller event and its effects, and return whether the service states should now be queried.

        `at` and `now` are the same moment on the wall clock and the monotonic clock.
        """
        before, self.document = len(self._facts), document
        self._facts += self._collector.facts(event, effects, document, at, now)
        is_due = len(self._facts) > before
        if lost := {each.node for each in self._facts[before:] if isinstance(each, NodeLost)}:
            self._unrecorded |= {each for each in _online_members(document) if each[0] in lost}
        for effect in effects:
            if isinstance(effect, StateChanged):
                was_idle = self.state is not None and self.state.idle
                is_due = is_due or (self._has_open and effect.state.idle and not was_idle)
                self.state = effect.state
            elif isinstance(effect, Persist):
                self._history = effect.point.recent
            elif isinstance(effect, CibReplaced) or (isinstance(effect, CibPatched) and _matters(effect.patch)):
                is_due = True
        if is_due:
            self._changed_at = self._changed_at or at
        return is_due

    def state_query(self, at: int) -> Look | None:
        """Return a request that asks the scheduler process for the state of each service.

        Return None while the local CIB may be outdated: there is no DC, or the DC's record of a lost member has not
        arrived. The services of that member would appear to have recovered there.
        """
        self._has_open = True
        if self.state is None or not self.state.dc or self.document is None:
            return None
        if self._unrecorded:
            # A member that returns at once may keep its entry. An idle DC has nothing left to record.
            self._unrecorded &= set() if self.state.idle else _online_members(self.document)
        if self._unrecorded:
            return None
        if self._needs_witness:
            peers = (each for each in node_states(self.document) if each.uname != self._node and each.crmd)
            self._facts += [PeersRan(each.crmd * 1000) for each in peers if each.uname in self.state.members]
        self._asked, self._changed_at = (self.state, at, self._changed_at or at, len(self._facts)), 0
        return Look(at // 1000)

    def apply_states(self, chronicle: IncidentBuilder, seen: Seen | None) -> list[Incident] | None:
        """Update the incidents from the service states that the scheduler process returned.

        Return the incidents that ended, or None if its reply is unusable.
        """
        assert self._asked is not None
        state, at, changed_at, count = self._asked
        if seen is None or seen.trouble:
            self._changed_at = changed_at
            return None
        self.seen = seen
        facts, self._facts = [*self._facts[:count], *map(fact_from_result, seen.results)], self._facts[count:]
        ended = chronicle.update(
            facts, seen.services, at, changed_at=changed_at, is_idle=state.idle, quorate=state.quorate
        )
        self._has_open = any(not each.is_resting for each in chronicle.open)
        self._needs_witness = any(each.code == Code.SOFTWARE_STOPPED and each.outages for each in chronicle.open)
        return ended

    def trace(self, chronicle: IncidentBuilder) -> Trace | None:
        """Return a request for the scheduler process to find the causes of service interruptions.

        Return None if all causes are known, or if the search could delay a failover.
        """
        if self.state is None or self.seen is None or not chronicle.untraced:
            return None
        may_delay = chronicle.is_recovering or bool(self._facts) or len(self.seen.services) > SMALL
        untraced = chronicle.untraced
        is_overdue = untraced[-1].until - untraced[0].until > BACKLOG_MS
        return Trace(untraced) if self.state.idle or not may_delay or is_overdue else None

    def apply_causes(self, chronicle: IncidentBuilder, causes: Sequence[Cause | None]) -> list[Incident]:
        """Record the causes that the scheduler process found, and return the incidents that ended."""
        return chronicle.traced([each and self._with_intent(each) for each in causes])

    def _with_intent(self, cause: Cause) -> Cause:
        """Add the author and intent to a configuration change, if all its commits belong to one recorded change."""
        if cause.versions is None or cause.event.code not in (Code.CONFIGURATION, Code.STANDBY, Code.ONLINE):
            return cause
        before, after = cause.versions
        commits = (intent for each in self._history if before < each.version <= after for intent in each.intents)
        intent = common_intent([each for each in commits if not each.is_automatic])
        if not intent.text:
            return cause
        return replace(cause, event=replace(cause.event, user=intent.user, intent=one_line(intent.text)))


def _online_members(document: Document) -> set[tuple[str, int]]:
    """Return the members that the CIB shows as online, each with the time at which its controller started."""
    rows = node_states(document)
    return {(each.uname, each.crmd) for each in rows if each.in_ccm and each.crmd and each.join == "member"}


def _matters(patch: Patch) -> bool:
    """Return whether a CIB patch can affect incidents.

    A patch that changes only transient attributes cannot, because any consequences arrive in later patches.
    """
    paths = [change.path for change in patch.changes if change.path != "/cib"]
    return not paths or not all("/transient_attributes" in path for path in paths)
