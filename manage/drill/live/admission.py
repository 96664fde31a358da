"""Decides whether a live drill may begin: the node's name, the preflight result and the user's confirmation."""

from __future__ import annotations

from cib.configuration import voteless_nodes, voters
from cib.document import Document
from ipc import exit_codes
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.suggested_fix import Remedy
from manage.drill.live.report import Plan
from manage.procedures.procedure import ProcedureError


def configured_node(document: Document, name: str) -> str:
    """Return a node's name as the configuration spells it. Raises ProcedureError."""
    known = [*voters(document), *voteless_nodes(document)]
    found = next((each for each in known if each.lower() == name.lower()), None)
    if found is None:
        raise ProcedureError(f"drill: there is no node '{name}'{did_you_mean(name, known)}", rc=exit_codes.NO_SUCH)
    return found


def require_ready(plan: Plan, how_to_force: Remedy, *, force: bool) -> None:
    """Raise ProcedureError unless the preflight checks passed. `force` overrides only missing evidence."""
    reasons = plan.objections
    if plan.readiness.unverified and not (force or reasons):
        reasons = (*plan.readiness.unverified, how_to_force.text)
    if reasons:
        raise ProcedureError("cannot start the drill:", tuple(f"  {each}" for each in reasons))


def require_same_prediction(agreed: Plan, now: Plan) -> Plan:
    """Check that the predicted effects of a live failure drill are still those that the user confirmed.

    Return the current plan `now` if they are, otherwise raise ProcedureError.
    """
    then, later = (
        {(one.service, one.before, one.after) for one in each.readiness.loss.fates} for each in (agreed, now)
    )
    if then != later:
        raise ProcedureError(
            "nothing was done: the cluster changed while waiting for confirmation, so the prediction is out of date"
        )
    return now
