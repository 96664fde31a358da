"""Advice for a standby or maintenance mode that belongs to an unfinished procedure."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from cib.configuration import nodes
from cib.document import Document
from cib.typed_views.transient_node_attributes import transient_values
from cib.values.attribute_names import REMOVAL
from cib.values.other_manager_attribute import OTHER_MANAGER
from cib.values.state_owners import AttributesByNode, Procedure, StateOwner, maintenance_owner, standby_owner
from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import Finding
from manage.procedures.rolling_restart_record import COMMAND


def owner_advice(owner: StateOwner) -> Remedy:
    """Return how to finish or undo a procedure."""
    match owner.procedure:
        case Procedure.DRILL:
            return advise("Wait for the live drill, which returns the node to service even if its command was killed")
        case Procedure.ROLLING_RESTART:
            instruction = f"If {owner.subject} has failed, end its rolling restart with --abort. Otherwise, wait for it"
            return advise(instruction, COMMAND, "--follow", on=owner.subject)
        case Procedure.STOPPED_ROLLING_RESTART:
            instruction = "End the stopped rolling restart with --abort, or fix the cause and resume"
            return advise(instruction, COMMAND, "--resume", on=owner.subject, risk="The node may be partly updated.")
        case Procedure.REMOVAL:
            instruction = "The node's removal has not finished. If that command has ended, repeat it or undo it"
            return advise(instruction, "crm node online", owner.subject)
        case Procedure.STACK_SWITCH:
            return advise("Finish the change of the cluster stack first", "crm cluster engine", owner.subject)
        case Procedure.ADOPTION:
            return advise(
                "Migrate the remaining nodes first, with the same options", "crm cluster adopt", on=owner.subject
            )
        case Procedure.ADOPTION_ROLLBACK:
            return advise("Roll back each remaining node first", "crm cluster adopt", "--back")


def with_owner_advice(findings: Iterable[Finding], document: Document) -> list[Finding]:
    """Replace each remedy that would interfere with a procedure, and name the procedure in the fact `owner`."""
    attributes = _attributes(document)
    return [
        replace(each, remedy=owner_advice(owner), facts={**each.facts, "owner": owner.procedure.value})
        if (owner := _disturbed_owner(each, attributes))
        else each
        for each in findings
    ]


def online_warning(document: Document, node: str) -> str:
    """Return a warning if ending a node's standby would interrupt a procedure, or an empty string."""
    if (owner := standby_owner(node, _attributes(document))) is None:
        return ""
    if owner.procedure is Procedure.DRILL:
        return f"{node} was in standby for a live drill, whose result is no longer valid"
    if owner.procedure is Procedure.REMOVAL:
        return f"{node} was in standby for an unfinished removal: make sure that the command is no longer running"
    details = advise("Show the details", COMMAND, "--status", on=owner.subject)
    return details.after(f"{node} was in standby for an unfinished rolling restart, and may be partly updated")


def _attributes(document: Document) -> AttributesByNode:
    attributes = {each.uname: dict(each.attributes) for each in nodes(document)}
    for state in document.root.iterfind("status/node_state"):
        if REMOVAL in (transient := transient_values(document, state.get("id", ""))):
            attributes.setdefault(state.get("uname", ""), {}).update(transient)
    return attributes


def _disturbed_owner(finding: Finding, attributes: AttributesByNode) -> StateOwner | None:
    match finding.remedy:
        case Remedy("crm node online", (node,)):
            return standby_owner(node, attributes)
        case Remedy("crm maintenance off", ()):
            return maintenance_owner(attributes)
        case Remedy("crm cluster start", (node,)) if OTHER_MANAGER in attributes.get(node, {}):
            return maintenance_owner({node: attributes[node]})
        case _ if finding.code == "nodes.stopped-in-standby":
            # A rolling restart starts the node again, unless the run has stopped.
            owner = standby_owner(finding.node, attributes)
            return owner if owner and owner.procedure is Procedure.ROLLING_RESTART else None
    return None
