"""The rules by which action requests and operation results create, change and release a claim (pure functions)."""

from __future__ import annotations

from msgspec.structs import replace

from cib.typed_views.claims import Claim
from crmd.claims.identity import identity_of, parameters_digest, with_parameters, with_unknown_parameters
from crmd.recorded.inconclusive_probes import is_deferred, is_inconclusive_self_probe, is_tolerated
from crmd.recorded.operation_history import NOT_KEPT
from crmd.recorded.remote_connection_results import CONNECTION
from lrmd.action_types import (
    ACTIVATING,
    PROMOTED_EXITS,
    RELOADS,
    STARTS,
    STONITH,
    announces_migration,
    is_probe,
    reports_active,
)
from lrmd.messages import AgentName, AgentTraits, Finished, OcfExit, Operation, OperationStatus, ResourceState
from pengine.graph import MAY_ARRIVE_FROM

_ABSENT_PROBE_EXITS = (OcfExit.NOT_RUNNING, OcfExit.NOT_INSTALLED, OcfExit.ARGS)
"""The answers with which an agent reports that the service does not run, or cannot run, on a node."""


def needs_claims(agent: AgentName) -> bool:
    """Return False for fence devices and remote connections, whose second instance harms no data."""
    return agent.standard != STONITH and agent != CONNECTION


def activates(operation: Operation) -> bool:
    """Return whether an operation needs a claim on its node before it is sent."""
    return operation.action in ACTIVATING or announces_migration(operation)


def after_request(claim: Claim | None, node: str, operation: Operation, traits: AgentTraits | None) -> Claim:
    """Return the claim that must exist before an activating operation runs."""
    if claim is None or operation.action == "start":
        claim = with_parameters(claim or Claim(node, operation.resource), operation, traits)
    return replace(claim, promoted=claim.promoted or operation.action == "promote", abandoned=False, doubtful=False)


def after_result(claim: Claim | None, node: str, result: Finished) -> Claim | None:
    """Return a resource's claim after an operation result, or None if the resource is not active on the node."""
    operation = result.operation
    if operation.action in NOT_KEPT or result.status in (OperationStatus.CANCELLED, OperationStatus.NOT_INSTALLED):
        return claim  # The agent did not run.
    if claim is not None and (is_tolerated(result) or is_inconclusive_self_probe(result)):
        return replace(claim, doubtful=claim.doubtful or is_deferred(result))
    if is_tolerated(result):
        may_be_promoted = "CRM_meta_promoted_max" in operation.meta
        claim = Claim(node, operation.resource, promoted=may_be_promoted, doubtful=True)
        return with_parameters(claim, operation, result.traits)
    if operation.interval_ms and claim is not None and claim.parameters not in ("", parameters_digest(operation)):
        return claim  # The monitor has new parameters, and did not examine the claimed instance.
    if _proves_absence(result) and not announces_migration(operation):
        return claim if MAY_ARRIVE_FROM in operation.meta else None
    is_active = reports_active(result.exit_code, result.status)
    if claim is None and operation.interval_ms and not is_active:
        return None
    if claim is None or operation.action in STARTS or (is_active and _shows_parameters(operation, claim)):
        claim = with_parameters(claim or Claim(node, operation.resource), operation, result.traits)
    return replace(claim, promoted=_is_promoted(result, was_promoted=claim.promoted), abandoned=False, doubtful=False)


def after_report(claim: Claim | None, node: str, state: ResourceState, *, is_active: bool) -> Claim | None:
    """Return a resource's claim according to its executor. `is_active` is the entry in the executor's registry."""
    is_unprobed = any(_is_skipped_probe(each) or is_tolerated(each) for each in state.history)
    if not is_active and not state.recurring and not is_unprobed:
        return None
    agent = state.agent
    registered = claim or with_unknown_parameters(
        Claim(node, state.resource, agent.standard, agent.provider, agent.type)
    )
    claim = registered if is_active else None
    for result in sorted(state.history, key=lambda each: (each.call_id, each.changed_at)):
        claim = after_result(claim, node, result)
    if state.unknown and is_active:
        return replace(claim or registered, promoted=registered.promoted or bool(claim and claim.promoted))
    return claim


def proven_hold(state: ResourceState, view: int) -> bool | None:
    """Return whether an executor's history alone proves a hold on the promoted role, or None if it proves no hold.

    A DC must have requested the start. Only a DC of the current `view` may have requested a later stop or demotion.
    """
    singles = (each for each in state.history if not each.operation.interval_ms)
    promoted: bool | None = None
    for result in sorted(singles, key=lambda each: each.call_id):
        action, stamp = result.operation.action, None if result.outdated else result.stamp
        is_recent = stamp is not None and stamp.view == view
        if action == "start" and stamp is not None:
            promoted = False
        elif promoted is None or action in NOT_KEPT or action in RELOADS:
            continue
        elif action in ("promote", "demote"):
            promoted = stamp is not None if action == "promote" else promoted and is_recent
        elif action != "stop" or not is_recent:
            promoted = None
    return None if state.unknown else promoted


def _is_skipped_probe(result: Finished) -> bool:
    return result.status is OperationStatus.NO_SECRETS and is_probe(result.operation)


def _proves_absence(result: Finished) -> bool:
    operation = result.operation
    if is_probe(operation):
        return result.answered(*_ABSENT_PROBE_EXITS)
    if operation.action == "stop":
        return _counts_as_success(result)
    return operation.action in ("monitor", "demote") and result.answered(OcfExit.NOT_RUNNING)


def _counts_as_success(result: Finished) -> bool:
    is_ignored = result.operation.meta.get("CRM_meta_on_fail") == "ignore" and result.exit_code != OcfExit.UNKNOWN
    return result.succeeded or is_ignored


def _shows_parameters(operation: Operation, claim: Claim) -> bool:
    """Return whether a successful operation has the parameters of the running instance.

    A probe reports the start parameters, but omits those that have since been removed from the configuration.
    """
    if not is_probe(operation):
        return operation.action in RELOADS
    return not claim.identity or bool(identity_of(claim.identified_by, claim.type, operation.parameters))


def _is_promoted(result: Finished, *, was_promoted: bool) -> bool:
    action = result.operation.action
    if action == "promote" or result.answered(*PROMOTED_EXITS):
        return True
    if _is_skipped_probe(result):
        return was_promoted or "CRM_meta_promoted_max" in result.operation.meta
    if action == "demote":
        return not _counts_as_success(result)
    return was_promoted and not (action == "monitor" and result.answered(OcfExit.OK, OcfExit.DEGRADED))
