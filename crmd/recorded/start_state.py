"""Translates a node's start state (PCMK_node_start_state) into its `standby` attribute."""

from __future__ import annotations

from cib.configuration import nodes
from cib.requests import Request
from cib.values.attribute_names import DRILL, DRILL_STANDBY, ROLLING_RESTART
from cib.values.scalars import is_true
from crmd.recorded.cib_view import CibView
from ipc.node_options import StartState

STANDBY = "standby"


def permanent_standby(cib: CibView, node: str) -> str | None:
    """Return the value of a node's permanent `standby` attribute."""
    return next((each.attributes.get(STANDBY) for each in nodes(cib.document) if each.uname == node), None)


def exemption(cib: CibView, node: str) -> str:
    """Return why the start state does not apply to this start of the node, or an empty string.

    These procedures restart one node after another. Standby would accumulate until no node could run the services.
    """
    if node in cib.under_other_manager():
        return "the node is being migrated with its resources running"
    has_procedure = any(each.attributes.keys() & {DRILL, ROLLING_RESTART} for each in nodes(cib.document))
    if has_procedure and permanent_standby(cib, node) == DRILL_STANDBY:
        return "a rolling restart or drill controls the node's standby"
    return ""


def store_start_state(cib: CibView, node: str, state: StartState) -> list[Request]:
    """Return the requests that make a start state permanent. Setting an attribute must never give a node a vote."""
    standby, is_configured = state == "standby", node in cib.node_names() or node in cib.remote_nodes()
    if not is_configured:
        return []
    requests = cib.delete_transient(node, (STANDBY,)) if standby else []
    if is_true(permanent_standby(cib, node)) != standby:
        requests += cib.set_attribute(node, STANDBY, "on" if standby else None, permanent=True)
    return requests
