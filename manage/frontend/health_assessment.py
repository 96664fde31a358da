"""The health checks that a front end supplies to its snapshots."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Protocol

from cib.document import Document
from cib.values.validation_reports import Report
from crmd.messages import Divergence
from manage.health.findings.background_health_results import LiveResults
from manage.health.findings.health_finding import Finding
from manage.resources.operations.move_constraints import MoveConstraint
from manage.state.simulation.inactive_resources import InactiveReason
from manage.state.status.model import ClusterStatus
from pengine.working_set.cluster_model import Cluster


class Assessment(Protocol):
    """The interface of the module `manage.health.assessment`, which is in a higher layer."""

    def results_for_file(self, document: Document, status: ClusterStatus) -> LiveResults: ...

    def all_findings(
        self,
        document: Document,
        status: ClusterStatus,
        reports: list[Report],
        leftovers: list[MoveConstraint],
        why: Mapping[str, InactiveReason],
        live: Sequence[Finding],
        model: Callable[[], Cluster],
    ) -> list[Finding]: ...

    def about_divergences(self, kept: Iterable[Divergence], now: int) -> Iterator[Finding]: ...
