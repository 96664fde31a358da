"""What a document says: its status, what is wrong with it, and why the cluster decides so."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection
from functools import cached_property

from msgspec.structs import replace

from cib.catalogue.runners import is_of_pacekeeper
from cib.document import Document
from cib.errors import CibError
from cib.values.reports import Report
from console.document_source import ClusterOrigin, Contact, Reading
from host.health.assessment import all_findings
from ipc import exit_codes
from manage.actions.move_constraints import leftovers
from manage.backend import Backend
from manage.configuration.verify import verify
from manage.configuration.working_copy import WorkingCopy
from manage.ground.errors import did_you_mean
from manage.ground.failure import Failure
from manage.ground.remedy import Remedy
from manage.simulation.explanation import ways_out
from manage.simulation.plans import PlannedStep, planned_steps
from manage.simulation.standstill import standstills
from manage.simulation.summary import TransitionSummary, summarize
from manage.status.finding import Finding
from manage.status.health import findings_at_a_glance
from manage.status.model import ClusterStatus
from manage.status.not_running import names_to_explain
from manage.status.readable_part import without_guesses
from manage.status.reader import glance_at, operations_of, status_in
from manage.status.served import decided
from pengine.collector import paused_collector
from pengine.document.constraints import LocationDefinition
from pengine.document.state import ClusterState
from pengine.explain import resource as engine
from pengine.explain.services import services
from pengine.explain.values import Explanation
from pengine.local_zone import zone_here
from pengine.run.working import Cluster
from pengine.scheduler import finish
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack

NEWEST = 5
"""So many of the last operations are told at a glance."""
A_PART = "your access list shows you a part of the cluster: nothing is said of the rest"
OUTLINED = "the configuration was not looked at: this cluster is large, and is read when another page is opened"


class Configured:
    """What follows from the configuration alone."""

    def __init__(self, document: Document) -> None:
        self.document, self._version = document, document.version.configuration

    def holds_for(self, document: Document) -> bool:
        """Whether it is still the same in a document that is kept up to date."""
        return document is self.document and document.version.configuration == self._version

    @cached_property
    def copy(self) -> WorkingCopy:
        """As the shell reads it."""
        return WorkingCopy.from_bytes(self.document.to_bytes_without_status())

    @cached_property
    def reports(self) -> list[Report]:
        """What is wrong with it."""
        return verify(self.document)


class Picture:
    """One reading. Each part is made when somebody asks for it, and kept."""

    def __init__(self, reading: Reading, configured: Configured | None = None) -> None:
        """`configured`: of the last picture, where that still holds."""
        self.reading = reading
        self.configured = configured or Configured(reading.document)
        self.contact: Contact | None = None
        """With the cluster, now."""
        self._undecided: Cluster | None = None
        """What was read for a glance. It can be decided about once."""

    @property
    def read_only(self) -> str:
        """Why nothing can be changed, as a clause; empty: it can."""
        if self.contact is not None and self.contact.is_lost:
            return f"the cluster on {self.contact.node} does not answer"
        return self.reading.read_only

    @property
    def is_whole(self) -> bool:
        """Whether all is there that the cluster decides by. Else no plan and no reason is told."""
        return self.reading.part is None and self.reading.outlined is None

    @property
    def at(self) -> int:
        """The time that it is about, in seconds since the epoch."""
        return self.reading.at

    @cached_property
    def _state(self) -> ClusterState:
        """What the policy engine reads in the document. Raises Failure."""
        document = self.reading.document
        try:
            with paused_collector():
                if self.reading.state is not None:
                    return self.reading.state()
                return unpack(document, zone_here(), as_run=is_of_pacekeeper(document.root))
        except CibError as error:
            raise Failure(error.rc, error.text, error.details) from None

    @cached_property
    def glance(self) -> ClusterStatus:
        """What the first page is made of: the status without what only says that all is well. Raises Failure."""
        with paused_collector():
            cluster = self._read()
            found = services(cluster, lambda: decided(self._state, self.at, sanitized=self.reading.masked))
            status = glance_at(self.reading.document, cluster, NEWEST)
            self._undecided, status.services = cluster, found
            if (outlined := self.reading.outlined) is not None:
                status.services, status.summary.state = outlined.services, outlined.state
                status.resources, status.advice = [], []
            return self._completed(status)

    @cached_property
    def status(self) -> ClusterStatus:
        """All that the nodes and resources do and did. Raises Failure."""
        state = self._state
        with paused_collector():
            return self._completed(status_in(self.reading.document, state, self.at))

    @property
    def listing(self) -> ClusterStatus:
        """What a list of all resources is made of: as little as is enough."""
        locations = [each for each in self._state.constraints if isinstance(each, LocationDefinition)]
        # Else it depends on those where a clone may run.
        is_open = self.glance.summary.symmetric and not any(
            (each.discovery or "").lower() == "exclusive" for each in locations
        )
        return vars(self).get("status") or (self.glance if is_open else self.status)

    def _completed(self, status: ClusterStatus) -> ClusterStatus:
        """With what only the running cluster knows."""
        if self.reading.live is not None:
            self.reading.live.complete(status)
        if self.reading.part is not None:
            without_guesses(status, self.reading.document.root)
            if (told := self.reading.cluster) is not None:
                status.summary.coordinator = replace(status.summary.coordinator, name=told.dc, quorate=told.quorate)
        return status

    @property
    def copy(self) -> WorkingCopy:
        """The configuration as the shell reads it, without a status."""
        return self.configured.copy

    @cached_property
    def findings(self) -> list[Finding]:
        """What is wrong, at risk and well, the worst first. Raises Failure."""
        reading = self.reading
        if reading.part is not None:
            return findings_at_a_glance(self.glance, A_PART)
        if reading.outlined is not None:
            return findings_at_a_glance(self.glance, OUTLINED, reading.checked)
        # Only the complete status has the bans, which decide whether a failed probe matters.
        probe_failed = any(each.probe_failures for top in self.glance.resources for each in top.primitives())
        status = replace(self.glance, bans=self.status.bans) if probe_failed else self.glance
        standing = names_to_explain(status)
        why = standstills(self._decided, standing) if standing else {}
        reports = self.configured.reports
        return all_findings(reading.document, status, reports, leftovers(self.copy), why, reading.checked)

    @cached_property
    def _decided(self) -> Cluster:
        """What the cluster would do now, with all that is at rest: it may be explained."""
        return self._decide(complete=True)

    def _decide(self, *, complete: bool) -> Cluster:
        with paused_collector():
            cluster, self._undecided = self._undecided or self._read(), None
            return finish(cluster, complete=complete).cluster

    def _read(self) -> Cluster:
        return read_cluster(self._state, self.at, sanitized=self.reading.masked)

    @cached_property
    def summary(self) -> TransitionSummary:
        """What the cluster would do next, as values."""
        return summarize(vars(self).get("_decided") or self._decide(complete=False))

    @property
    def plans(self) -> list[str]:
        """What the cluster would do next, a clause for each resource or node: `move db from n1 to n2`."""
        return [step.text for step in self.supposed_steps] if self.is_whole else []

    @cached_property
    def supposed_steps(self) -> list[PlannedStep]:
        """The same if nothing were hidden: only how they differ from those of another such picture says anything."""
        decide = self.reading.decide if self.reading.state is not None and "summary" not in vars(self) else None
        if decide is None:
            return planned_steps(self.summary)
        with paused_collector():
            return planned_steps(summarize(decide(self.at)))

    def explanation(self, resource: str, node: str = "") -> Explanation:
        """Why a resource is where it is, or is (not) on a node. Raises Failure for names that do not exist."""
        try:
            return engine.explain(self._decided, resource, node or None)
        except engine.NothingToExplain as error:
            near = did_you_mean(error.name, error.known)
            raise Failure(exit_codes.NO_SUCH, f"there is no {error.what} '{error.name}'{near}") from None

    def utilization(self, node: str) -> dict[str, tuple[int | None, int]]:
        """By kind what a node has (None: nothing is configured), and what is taken by all that runs there."""
        if self.reading.document.root.find("configuration//utilization") is None:
            return {}
        with paused_collector():
            found = next(each for each in self._read().nodes if each.name == node)
        used: Counter[str] = Counter()
        for resource in found.running:
            used.update(resource.utilization)
        return {kind: (found.utilization.get(kind), used[kind]) for kind in sorted({*found.utilization, *used})}

    def operations_of(self, resources: Collection[str]) -> ClusterStatus:
        """A status with all that is known of what some primitives did, and of no other. Raises Failure."""
        if "status" in vars(self):
            return self.status
        with paused_collector():
            return operations_of(self.reading.document, self._decided, resources)

    def ways_out(self, resource: str) -> list[Remedy]:
        """What could each let a resource run again; empty where nothing is known."""
        if not self.is_whole:
            return []
        try:
            explanation = engine.explain(self._decided, resource)
        except engine.NothingToExplain:
            return []
        return ways_out(explanation.decisive_part) if explanation.parts else []


class Watcher:
    """Keeps the picture of the newest reading."""

    def __init__(
        self, origin: ClusterOrigin, outline: Callable[[Reading | None], Reading | None] = lambda _: None
    ) -> None:
        """`outline`: reads as the origin does, but less; it returns None where that would save nothing."""
        self._origin, self._outline = origin, outline
        self._picture: Picture | None = None
        self._outlined: Picture | None = None

    @property
    def backend(self) -> Backend | None:
        """See `ClusterOrigin`."""
        return self._origin.backend

    def overview(self) -> Picture:
        """The least that the first page can be made of: nodes and services. Raises Failure."""
        known = self._outlined
        reading = self._outline(known.reading if known is not None else None)
        if reading is None:
            self._outlined = None
            return self.picture()
        if known is None or reading is not known.reading:
            known = self._outlined = Picture(reading)
        known.contact = self._origin.contact
        return known

    def picture(self) -> Picture:
        """The picture of the document as it is now. Raises Failure."""
        known = self._picture
        reading = self._origin.read(known.reading if known is not None else None)
        if known is None or reading is not known.reading:
            configured = (
                known.configured if known is not None and known.configured.holds_for(reading.document) else None
            )
            known = self._picture = Picture(reading, configured)
        known.contact = self._origin.contact
        return known
