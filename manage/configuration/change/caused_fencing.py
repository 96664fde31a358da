"""Finds the nodes that a change would get fenced, or that it would wrongly treat as down."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from cib.configuration import cluster_options, fenceable_nodes, nodes, remote_nodes
from cib.document import Document
from cib.tree.xml import Element, finder, to_line
from cib.typed_views.status_view import node_states
from cib.values.attribute_names import LEFT_RUNNING
from cib.values.scalars import is_true
from cib.values.validation_reports import Report
from ipc.status_notices import REMOTE_UNREACHABLE, Topic

if TYPE_CHECKING:
    from manage.state.command_outcomes.prediction import PredictedEffects

_SWITCHES = finder("configuration//nvpair[@name='maintenance-mode' or @name='maintenance' or @name='is-managed']")
_CONNECTIONS = finder("configuration/resources/*[descendant-or-self::*[@type='remote']]")
_CONNECTION_RULES = finder(
    "configuration/constraints | configuration/nodes//nvpair[@name='maintenance']"
    " | configuration/crm_config//nvpair[@name='stop-all-resources']"
)


def ends_maintenance(before: Element, after: Element) -> bool:
    """Return whether a change may end any form of maintenance, by removing its setting or by overriding it."""
    if not (suspending := _switches(before, suspends=True)):
        return False
    overriding = _switches(after, suspends=False) - _switches(before, suspends=False)
    return bool(overriding or suspending - _switches(after, suspends=True))


def may_cause_fencing(before: Element, after: Element) -> bool:
    """Return whether a change ends maintenance or may forbid a remote connection. This needs no scheduler run."""
    if ends_maintenance(before, after):
        return True
    return bool(_CONNECTIONS(before)) and _connection_settings(before) != _connection_settings(after)


def fencing_errors(
    before: Element, after: Element, effects: PredictedEffects, topics: Callable[[], Iterable[Topic]]
) -> list[Report]:
    """Return an error for each node that the cluster would fence only because of a change.

    `topics` returns those of the DC's status notices.
    """
    document = Document(before)
    remotes = set(remote_nodes(document))
    checked = set(fenceable_nodes(document))
    fenced = {step.subject: step.text for step in effects.steps if step.action == "fence"}
    if not ends_maintenance(before, after):
        checked &= remotes
    elif remotes and cluster_options(Document(after)).stonith_enabled:
        silent = {name for each in topics() if each.code == REMOTE_UNREACHABLE for name in each.subjects}
        if silent and not (status := effects.states_after.status).summary.maintenance_mode:
            resumed = (each.name for each in status.nodes if each.name in silent and not each.maintenance)
            fenced |= {name: f"fence {name}, which does not answer" for name in resumed}
    if fenced:
        checked -= {step.subject for step in effects.unchanged.steps if step.action == "fence"}
    advice = (
        "Bring the node back first. If it is powered off, run 'stonith_admin --confirm={}'. "
        "To have it fenced, use 'crm -F'"
    )
    return [
        Report("node.fenced", "error", f"after this change, the cluster would {text}. {advice.format(name)}")
        for name, text in fenced.items()
        if name in checked
    ]


def missing_node_errors(before: Element, after: Element, effects: PredictedEffects) -> list[Report]:
    """Return an error for each missing node that may run resources which the end of maintenance would start.

    Without fencing, the cluster assumes that a missing node is down. In maintenance, that node stops nothing.
    """
    document = Document(after)
    if not ends_maintenance(before, after) or cluster_options(document).stonith_enabled:
        return []
    starts = (each for each in effects.steps if each.action in ("start", "promote") and not each.blocked)
    if not (names := ", ".join(dict.fromkeys(each.subject for each in starts))):
        return []
    seen = {each.uname for each in node_states(Document(before))}
    reported = {each.uname for each in nodes(document) if each.attributes.get(LEFT_RUNNING)}
    return [
        Report(
            "node.missing",
            "error",
            f"after this change, the cluster would start {names}, which may still run on the missing node {each.name}. "
            f"Bring the node back first. If it is powered off, run 'stonith_admin --confirm={each.name}'",
        )
        for each in effects.states_before.status.nodes
        if each.kind == "cluster" and (each.missing or each.name not in seen) and each.name not in reported
    ]


def _switches(cib: Element, *, suspends: bool) -> set[str | None]:
    """Return the IDs of the settings that suspend management, or of those that enable it."""
    return {
        each.get("id")
        for each in _SWITCHES(cib)
        if (is_true(each.get("value")) != (each.get("name") == "is-managed")) == suspends
    }


def _connection_settings(cib: Element) -> list[str]:
    return [to_line(each) for each in (*_CONNECTIONS(cib), *_CONNECTION_RULES(cib))]
