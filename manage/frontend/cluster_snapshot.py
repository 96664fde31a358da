"""A snapshot of the cluster, with its status, health findings and placement explanations."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection
from functools import cached_property

from msgspec.structs import replace

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from cib.values.validation_reports import Report
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.suggested_fix import Remedy
from manage.configuration.checks.verify import verify
from manage.configuration.editing.working_copy import WorkingCopy
from manage.drill.failover_forecast import Forecaster, promotion_risk
from manage.drill.forecast_inputs import Evidence, with_ha_cf
from manage.frontend.cib_source import ClusterOrigin, ConnectionStatus, LoadedCib
from manage.frontend.health_assessment import Assessment
from manage.health.findings.background_health_results import A_FILE, LiveResults, current_replicas, still_current
from manage.health.findings.health import findings_from_status
from manage.health.findings.health_finding import Finding
from manage.resources.operations.move_constraints import leftovers
from manage.resources.replication.replica_sync_state import Sync
from manage.state.simulation.cluster_plan import ClusterPlan
from manage.state.simulation.inactive_resources import explain_inactive
from manage.state.simulation.placement_explanation import remedies_for
from manage.state.simulation.transition_steps import PlannedStep, planned_steps
from manage.state.simulation.transition_summary import TransitionSummary, summarize
from manage.state.status.acl_filtered import mark_hidden
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.last_known_nodes import add_last_known_nodes
from manage.state.status.model import ClusterStatus
from manage.state.status.reader import quick_status, status_in, status_with_history
from manage.state.status.replication_status import ReplicaStatus
from manage.state.status.service_status import run_scheduler
from manage.state.status.stopped_resources import names_to_explain
from pengine.document.cluster_state import ClusterState
from pengine.document.constraints import LocationDefinition
from pengine.explain.explanation_types import Explanation
from pengine.explain.first_cause import CauseTracer
from pengine.explain.resource_placement import NothingToExplain
from pengine.explain.service_availability import services
from pengine.gc_pause import paused_gc
from pengine.local_timezone import process_zone
from pengine.scheduler import finish
from pengine.status.cluster import for_display, read_cluster
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster

NEWEST = 5
"""The number of recent operations on the Status page."""
A_PART = "your ACL hides part of the cluster, and that part was not checked"
OUTLINED = (
    "the configuration was not checked because this large cluster is only summarised. To check it, select "
    "'Load the full status' on the Resources page"
)


class ConfigurationCache:
    """Cached values that depend only on the configuration, not on the status."""

    def __init__(self, document: Document) -> None:
        self.document, self._version = document, document.version.configuration

    def is_valid_for(self, document: Document) -> bool:
        """Return whether the cache was built from this same CIB object, and the configuration version has not changed
        since.
        """
        return document is self.document and document.version.configuration == self._version

    @cached_property
    def copy(self) -> WorkingCopy:
        """Return the configuration as a working copy."""
        return WorkingCopy.from_bytes(self.document.to_bytes_without_status())

    @cached_property
    def reports(self) -> list[Report]:
        """Return the configuration's validation errors and warnings."""
        return verify(self.document)


class Snapshot:
    """The cluster's state at one time. Derived values are computed on first use and cached."""

    def __init__(
        self, reading: LoadedCib, assessment: Assessment, configured: ConfigurationCache | None = None
    ) -> None:
        """Create a snapshot of the cluster from a loaded CIB.

        `configured` is the previous snapshot's configuration cache, if it is still valid.
        """
        self.reading, self.assessment = reading, assessment
        self.configured = configured or ConfigurationCache(reading.document)
        self.contact: ConnectionStatus | None = None
        """The current status of the cluster connection."""
        self._undecided: Cluster | None = None
        """The model that was unpacked for the status summary. One scheduler run can reuse it."""

    @property
    def read_only(self) -> str:
        """Return the reason why changes are not possible, or "" if they are."""
        if self.contact is not None and self.contact.is_lost:
            return f"the cluster on {self.contact.node} is not responding"
        return self.reading.read_only

    def may_fence(self, node: str) -> bool:
        """Return whether the viewer's ACL allows fencing requests for a node."""
        return self.reading.part is None or self.reading.part.may_fence(node)

    @property
    def is_whole(self) -> bool:
        """Return whether the snapshot has the complete CIB, which is needed to predict actions and explain
        placement.
        """
        return self.reading.part is None and not self.is_outline

    @property
    def is_outline(self) -> bool:
        """Return whether the snapshot has the configuration and the service states, but no resource states."""
        return self.reading.outlined is not None

    @property
    def at(self) -> int:
        """Return the time of the snapshot in seconds since the epoch."""
        return self.reading.at

    @cached_property
    def _state(self) -> ClusterState:
        """Return the CIB unpacked as scheduler input. Raises Failure."""
        document = self.reading.document
        with paused_gc():
            if self.reading.state is not None:
                return self.reading.state()
            if self.is_outline:  # Without their histories, the resources would appear to be stopped.
                document = Document.from_bytes(document.to_outline_bytes())
            return unpack(document, process_zone(), as_run=is_of_pacekeeper(document.root))

    @cached_property
    def brief_status(self) -> ClusterStatus:
        """Return a status summary that omits most successful operations. Raises Failure."""
        with paused_gc():
            cluster = self._read()
            found = services(cluster, lambda: run_scheduler(self._state, self.at, sanitized=self.reading.masked))
            status = quick_status(self.reading.document, for_display(cluster), NEWEST)
            self._undecided, status.services = cluster, found
            if (outlined := self.reading.outlined) is not None:
                status.services, status.summary.state = outlined.services, outlined.state
                status.resources, status.advice = [], []
            return self._completed(status)

    @cached_property
    def status(self) -> ClusterStatus:
        """Return the full status, including operation history. Raises Failure."""
        state = self._state
        with paused_gc():
            return self._completed(status_in(self.reading.document, state, self.at))

    @property
    def listing(self) -> ClusterStatus:
        """Return the cluster status for the console's resource list.

        To save time, it has only as much detail as that list needs.
        """
        if self.is_outline:
            return self.brief_status
        locations = [each for each in self._state.constraints if isinstance(each, LocationDefinition)]
        # In other cases, location constraints determine a clone's possible nodes, which needs the full status.
        is_open = self.brief_status.summary.symmetric and not any(
            (each.discovery or "").lower() == "exclusive" for each in locations
        )
        return vars(self).get("status") or (self.brief_status if is_open else self.status)

    def _completed(self, status: ClusterStatus) -> ClusterStatus:
        """Return the cluster status extended with live information from the controller that is not in the CIB.

        Also mark the parts that ACLs hide from the user.
        """
        add_last_known_nodes(status, self.reading.document)
        if self.reading.live is not None:
            self.reading.live.merge_into(status)
        if self.reading.part is not None:
            mark_hidden(status, self.reading.document.root)
            if (told := self.reading.cluster) is not None:
                status.summary.coordinator = replace(status.summary.coordinator, name=told.dc, quorate=told.quorate)
        return status

    @property
    def copy(self) -> WorkingCopy:
        """Return the configuration as a working copy without status."""
        return self.configured.copy

    @cached_property
    def findings(self) -> list[Finding]:
        """Return the health findings, most severe first. Raises Failure."""
        reading = self.reading
        if reading.part is not None:
            return findings_from_status(self.brief_status, A_PART)
        if reading.outlined is not None:
            return findings_from_status(self.brief_status, OUTLINED, reading.checked)
        status = self.brief_status
        standing = names_to_explain(status)
        why = explain_inactive(self._decided, standing) if standing else {}
        reports, moves = self.configured.reports, leftovers(self.copy)
        return self.assessment.all_findings(
            reading.document, status, reports, moves, why, self._checked.findings, self._model
        )

    @cached_property
    def _checked(self) -> LiveResults:
        if self.reading.live is None and self.is_whole and self.reading.checked == (A_FILE,):
            return self.assessment.results_for_file(self.reading.document, self.brief_status)
        return LiveResults(list(self.reading.checked), self.reading.failover)

    @cached_property
    def failover(self) -> dict[str, ServiceFailover]:
        """Return the failover readiness of the running services, by name. Raises Failure."""
        if self.reading.part is not None or (self.contact is not None and self.contact.is_lost):
            return {}
        return {each.service: each for each in still_current(self._checked.failover, self.brief_status)}

    @cached_property
    def replication(self) -> list[ReplicaStatus]:
        """Return the replication state of the running database instances. Raises Failure."""
        if self.reading.part is not None or (self.contact is not None and self.contact.is_lost):
            return []
        return current_replicas(self.reading.replication, self.brief_status)

    @cached_property
    def evidence(self) -> Evidence:
        """Return the quorum rules of a running cluster, as input for predicting the loss of a node."""
        messaging = self.contact.messaging if self.contact is not None else None
        return with_ha_cf(Evidence(messaging=messaging)) if messaging is not None else Evidence()

    def stale_promotions(self, lost: Collection[str]) -> list[str]:
        """Describe the instances that the loss of nodes would promote although they are known to lack data."""
        resources = (each for top in self.brief_status.resources for each in top.primitives())
        if not (lost and self.is_whole and any(each.promotable for each in resources)):
            return []
        forecaster = Forecaster(self.reading.document, self.evidence, self.at)
        fates = forecaster.predict_node_loss(*(each for each in forecaster.nodes if each in lost)).fates
        risky = ((fate, each) for fate in fates for each in fate.arrivals if not each.is_in_step)
        return [promotion_risk(fate, each)[0] for fate, each in risky if each.sync is not Sync.UNKNOWN]

    def _model(self) -> Cluster:
        """Return a model with the recorded state of the resources, reusing one if possible."""
        with paused_gc():
            return self._undecided or vars(self).get("_decided") or self._read()

    @cached_property
    def _decided(self) -> Cluster:
        """Return the scheduler's result for all resources, even those that need no action, to explain their
        placement.
        """
        return self._decide(complete=True)

    def _decide(self, *, complete: bool) -> Cluster:
        with paused_gc():
            cluster, self._undecided = self._undecided or self._read(), None
            return finish(cluster, complete=complete).cluster

    def _read(self) -> Cluster:
        return read_cluster(self._state, self.at, sanitized=self.reading.masked)

    @cached_property
    def summary(self) -> TransitionSummary:
        """Return a summary of the next transition."""
        return summarize(vars(self).get("_decided") or self._decide(complete=False))

    @property
    def plans(self) -> list[str]:
        """Return the planned actions as text, such as `move db from n1 to n2`."""
        return [step.text for step in self.next_steps]

    @cached_property
    def next_steps(self) -> list[PlannedStep]:
        """Return the steps of the next transition, or an empty list if the snapshot lacks part of the CIB."""
        if not self.is_whole:
            return []
        decide = self.reading.decide if self.reading.state is not None and "summary" not in vars(self) else None
        if decide is None:
            return planned_steps(self.summary)
        with paused_gc():
            return planned_steps(summarize(decide(self.at)))

    @cached_property
    def plan(self) -> ClusterPlan:
        """Return the plan against which a change is predicted."""
        reading = self.reading
        return ClusterPlan(reading.document.root, self.at, sanitized=reading.masked, state=lambda: self._state)

    def explanation(self, resource: str, node: str = "") -> Explanation:
        """Explain a resource's placement, optionally for one node. Raise Failure for an unknown name."""
        try:
            return CauseTracer(self._decided).explain(resource, node or None)
        except NothingToExplain as error:
            near = did_you_mean(error.name, error.known)
            raise Failure(exit_codes.NO_SUCH, f"there is no {error.what} '{error.name}'{near}") from None

    def utilization(self, node: str) -> dict[str, tuple[int | None, int]]:
        """Return a node's capacity (None if unset) and usage for each utilization attribute."""
        if self.is_outline or self.reading.document.root.find("configuration//utilization") is None:
            return {}
        with paused_gc():
            found = next(each for each in self._read().nodes if each.name == node)
        used: Counter[str] = Counter()
        for resource in found.running:
            used.update(resource.utilization)
        return {kind: (found.utilization.get(kind), used[kind]) for kind in sorted({*found.utilization, *used})}

    def operations_of(self, resources: Collection[str]) -> ClusterStatus:
        """Return a status that has the full operation history of the given primitives. Raises Failure."""
        if "status" in vars(self):
            return self.status
        with paused_gc():
            return status_with_history(self.reading.document, self._decided, resources)

    def remedies(self, resource: str) -> list[Remedy]:
        """Return the remedies that could allow a resource to run again."""
        if not self.is_whole:
            return []
        try:
            explanation = CauseTracer(self._decided).explain(resource)
        except NothingToExplain:
            return []
        return remedies_for(explanation.decisive_part) if explanation.parts else []


class SnapshotCache:
    """Provides the latest snapshot of a source, reusing it until the source changes."""

    def __init__(
        self,
        origin: ClusterOrigin,
        assessment: Assessment,
        outline: Callable[[LoadedCib | None], LoadedCib | None] = lambda _: None,
    ) -> None:
        """Create a cache of cluster snapshots read from the CIB source `origin`.

        The callback `outline` avoids loading the full CIB of a large cluster. It returns a short summary of the
        cluster, or None if the full CIB should be loaded.
        """
        self._origin, self._assessment, self._outline = origin, assessment, outline
        self._snapshot: Snapshot | None = None
        self._outlined: Snapshot | None = None

    @property
    def backend(self) -> Backend | None:
        return self._origin.backend

    def overview(self) -> Snapshot:
        """Return a snapshot with at least the configuration, the cluster nodes and the services. Raises Failure."""
        known = self._outlined
        reading = self._outline(known.reading if known is not None else None)
        if reading is None:
            self._outlined = None
            return self.snapshot()
        if known is None or reading is not known.reading:
            known = self._outlined = Snapshot(reading, self._assessment)
        known.contact = self._origin.contact
        return known

    def snapshot(self) -> Snapshot:
        """Return a snapshot of the current CIB. Raises Failure."""
        known = self._snapshot
        reading = self._origin.read(known.reading if known is not None else None)
        if known is None or reading is not known.reading:
            configured = (
                known.configured if known is not None and known.configured.is_valid_for(reading.document) else None
            )
            known = self._snapshot = Snapshot(reading, self._assessment, configured)
        known.contact = self._origin.contact
        return known
