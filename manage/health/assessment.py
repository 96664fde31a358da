"""The health assessment that the shell, the console, the metrics and the alerts share. It queries no node."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from cib.access.masking import has_masked_secrets
from cib.access.new_masks import stored_masks
from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS, RECOVERY_POLICY
from cib.document import Document
from cib.values.validation_reports import Report
from crmd.messages import Divergence
from ipc.access.secret_masking import MASK
from manage.common.suggested_fix import advise
from manage.configuration.change.ticket_risks import about_overlaps
from manage.configuration.checks.bmc_ownership_check import BMC_OWNERSHIP
from manage.configuration.editing.masked_secrets import owner_of
from manage.configuration.editing.sections import is_object, resource_default_names
from manage.health.failover_readiness.findings import about_failover
from manage.health.failover_readiness.readiness import Observed, assess_failover
from manage.health.findings.background_health_results import A_FILE, LiveResults
from manage.health.findings.fencing_limits import about_power_loss
from manage.health.findings.health import findings
from manage.health.findings.health_finding import REMEMBERED_S, RISK, WELL, Finding
from manage.health.node_checks.bmc_findings import about_bmc_ownership
from manage.health.node_checks.database_replication import about_replication
from manage.procedures import rolling_restart_record
from manage.resources.operations.move_constraints import MoveConstraint
from manage.state.simulation.inactive_resources import InactiveReason
from manage.state.status.model import ClusterStatus
from manage.state.status.state_owners import with_owner_advice
from pengine.working_set.cluster_model import Cluster


def results_for_file(document: Document, status: ClusterStatus) -> LiveResults:
    """Return what a CIB file alone shows about failover readiness, in place of the checks that query the nodes."""
    failover = assess_failover(document, status.services, Observed(), status.summary.updated)
    return LiveResults([A_FILE, *(each for each in about_failover(failover) if each.level == RISK)], failover)


def all_findings(
    document: Document,
    status: ClusterStatus,
    reports: list[Report],
    leftovers: list[MoveConstraint],
    why: Mapping[str, InactiveReason],
    live: Sequence[Finding],
    model: Callable[[], Cluster],
) -> list[Finding]:
    """Return the results of all cluster health checks, the most severe first.

    `model` returns the scheduler's model of `document`, which the caller may have cached. See
    `manage.health.findings.health.findings` for the other arguments.
    """
    if status.is_known and any(each.code == "live.not-run" for each in live):
        live = [*live, *about_replication(status, model)]
    if (run := rolling_restart_record.read(document)) is not None:
        code = "nodes.rolling-restart-stopped" if run.is_stopped else "nodes.rolling-restart"
        live = [*live, Finding.of(RISK, code, run.text, remedy=run.remedy)]
    live = [*live, *about_recovery_policy(document), *about_masks(document, model)]
    live = [*live, *about_bmc_ownership(document), *about_power_loss(document), *about_overlaps(document, model)]
    reports = [each for each in reports if each.code != BMC_OWNERSHIP]
    has_new_name = document.root.find("configuration/crm_config//nvpair[@name='fencing-enabled']") is not None
    option = "fencing-enabled" if has_new_name else "stonith-enabled"
    return with_owner_advice(findings(status, reports, leftovers, why, live, option), document)


def about_divergences(kept: Iterable[Divergence], now: int) -> Iterator[Finding]:
    """Yield a finding for each CIB that was recently discarded because it conflicted with another partition's CIB.

    A user's change may have been lost with it. Edits of cib.xml on a running node have their own finding.
    """
    summary = "a conflicting configuration was discarded, and a copy is saved on this node"
    advice = advise("List the discarded configurations", "crm cib divergences")
    for each in kept:
        if now - each.kept_at < REMEMBERED_S and not each.is_empty and not each.edit:
            yield Finding.of(RISK, "configuration.diverged", summary, each.reason, remedy=advice, last=each.kept_at)


def about_masks(document: Document, model: Callable[[], Cluster]) -> Iterator[Finding]:
    """Yield a finding for each mask that is stored in place of a real value.

    Masks are expected in a report, and in the CIB of a user who may not read secrets.
    """
    masks = [] if has_masked_secrets(document.root) else stored_masks(document)
    for place in masks if masks and not model().sanitized else ():
        name = owner_of(place)
        yield Finding.of(
            RISK,
            "configuration.mask",
            f"{place.name} of {name} contains the mask {MASK} instead of the real value",
            remedy=advise("Replace the mask", "crm configure edit", name if is_object(place.owner) else "xml"),
            facts={"object": name, "name": place.name},
        )


def about_recovery_policy(document: Document) -> Iterator[Finding]:
    """Yield the command that adds the missing defaults. This is only advice, so the check passes."""
    configuration = document.root.find("configuration")
    if configuration is None or configuration.find("resources/*") is None:
        return
    present = resource_default_names(configuration)
    if missing := tuple(name for name in RECOVERY_POLICY if name not in present):
        settings = (f"{name}={value}" for name, value in INITIAL_RESOURCE_DEFAULTS.items() if name not in present)
        instruction = "Move services that keep crashing, and retry those that failed everywhere"
        yield Finding.of(
            WELL,
            "configuration.no-recovery-policy",
            f"the optional recovery policy is not enabled (rsc_defaults has no {' or '.join(missing)})",
            remedy=advise(instruction, "crm configure rsc_defaults", *settings),
            facts={"missing": missing},
        )
