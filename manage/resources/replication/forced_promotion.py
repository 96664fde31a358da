"""Declares the data of one PostgreSQL instance to be current, so that the cluster promotes it despite the risk."""

from __future__ import annotations

from msgspec import Struct

from cib.values.attribute_names import promotion_score_name
from cib.values.scalars import is_false
from ipc import exit_codes
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.configuration.editing.postgresql_record import find_record
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import AttributeSet, Pair, Properties
from manage.resources.operations.move_constraints import checked_node
from manage.resources.operations.resource_parameters import find_resource
from ocf.postgres import records
from ocf.postgres.promotion_rules import NEVER, PRIMARY_SCORE, after_forced_promotion
from ocf.postgres.records import Record, Report, State


class ForcedPromotion(Struct, frozen=True):
    """A planned change of a database's replication record."""

    primitive: str
    record: Record
    risks: tuple[str, ...]
    record_owner: str
    """The primitive under whose ID the current record is stored."""


def plan_forced_promotion(copy: WorkingCopy, resource: str, node: str) -> ForcedPromotion:
    """Check that an instance can be promoted by force, and describe the risks. Raises ActionError."""
    primitive, node = _primitive(copy, resource), checked_node(copy, node)
    reports = _reports(copy, primitive)
    for name, report in reports.items():
        if report.state is State.PRIMARY:
            text = f"'{resource}' has a primary on {name}. For a switchover, run 'crm resource move {resource} {node}'"
            raise ActionError(exit_codes.ERROR, f"{text}. If {name} is lost, it must be fenced first")
    own = reports.get(node, Report(State.STOPPED))
    owner, record = find_record(copy, primitive, own.system_id)
    if own.state is State.REFUSED and own.system_id:
        replacement = (
            f"{node} has another database than the recorded one, for example after pg_upgrade",
            "any data that is only in the recorded database will be lost. Other nodes keep it until you move it away",
        )
        return ForcedPromotion(primitive, after_forced_promotion(record, node, reports), replacement, owner)
    if own.position is None:
        text = f"'{resource}' cannot be promoted on {node}, where its state is '{own.state}'"
        raise ActionError(exit_codes.ERROR, f"{text}. The instance must be running and have replayed its WAL")
    # The agent can refuse an instance although the record vouches for it. Force must remain possible then.
    if record is not None and record.vouches_for(node, own.token) and _score(copy, primitive, node) != NEVER:
        text = f"'{resource}' needs no force on {node}. To see why it is not promoted, run 'crm explain {resource}'"
        raise ActionError(exit_codes.ERROR, text)
    risks = [f"all commits after {own.position}, where the WAL on {node} ends, will be lost, even acknowledged ones"]
    if record is not None:
        risks.append(f"the last primary was {record.primary}, which had reached at least {record.floor}")
    risks += [
        f"{name} has newer data, up to {each.position}"
        for name, each in sorted(reports.items())
        if each.position and each.position > own.position
    ]
    risks += [
        f"{name} has changes that {node} may lack, up to {each.position}"
        for name, each in sorted(reports.items())
        if name != node
        and each.position
        and each.position <= own.position
        and (name in own.conflicts or each.conflicts)
    ]
    risks.append("nodes with newer data will rename their data directory to PGDATA.old-TIME and clone the new primary")
    return ForcedPromotion(primitive, after_forced_promotion(record, node, reports), tuple(risks), owner)


def force_promotion(copy: WorkingCopy, plan: ForcedPromotion) -> None:
    """Write the planned record. Raise ActionError if the situation has changed since the user saw the risks."""
    if plan_forced_promotion(copy, plan.primitive, plan.record.primary) != plan:
        raise ActionError(exit_codes.TRY_AGAIN, f"the state of '{plan.primitive}' has changed. Repeat the command")
    if plan.record_owner != plan.primitive:
        # A renamed resource has taken over the record of its former ID. The new record replaces that one.
        copy.document.remove(copy.find_all(records.record_set_name(plan.record_owner))[0])
    pairs = (Pair(records.record_name(plan.primitive), str(plan.record)),)
    attributes = AttributeSet("property", id=records.record_set_name(plan.primitive), pairs=pairs)
    copy.put(Properties("property", attributes), update=True)


def set_promotion_score(backend: Backend, plan: ForcedPromotion) -> None:
    """Set the score that the agent would set at its next monitor, so that a command can wait for the promotion."""
    name = promotion_score_name(plan.primitive)
    backend.client().update_attribute(name, PRIMARY_SCORE, node=plan.record.primary, lifetime="reboot")


def _primitive(copy: WorkingCopy, resource: str) -> str:
    found = []
    for each in find_resource(copy, resource).iter("primitive"):
        template = copy.find(each.get("template", ""))
        definition = each if template is None else template
        if (definition.get("class"), definition.get("type")) == ("ocf", "postgresql"):
            found.append(each.get("id", ""))
    if len(found) != 1:
        text = f"'{resource}' cannot be promoted by force: expected one ocf:pacekeeper:postgresql resource"
        raise ActionError(exit_codes.ERROR, text)
    return found[0]


def _score(copy: WorkingCopy, primitive: str, node: str) -> str:
    path = "string(status/node_state[@uname=$node]/transient_attributes/*/nvpair[@name=$name]/@value)"
    return str(copy.cib.xpath(path, node=node, name=promotion_score_name(primitive)))


def _reports(copy: WorkingCopy, primitive: str) -> dict[str, Report]:
    return {
        state.get("uname", ""): report
        for state in copy.cib.iterfind("status/node_state")
        # A node that was lost but not fenced still counts, because its primary may still accept writes.
        if not is_false(state.get("in_ccm", "0")) or state.get("expected") == "member"
        for pair in state.iterfind(f"transient_attributes/*/nvpair[@name='{records.report_name(primitive)}']")
        if (report := records.parse_report(pair.get("value", "")))
    }
