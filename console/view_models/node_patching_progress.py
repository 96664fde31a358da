"""The progress of guided node patching, from standby to the return to service.

Progress is derived from the cluster state and is not stored, so users can leave the page and return later.
"""

from __future__ import annotations

from msgspec import Struct

from cib.configuration import cluster_options
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.frontend.cluster_snapshot import Snapshot
from manage.nodes.restarting.risks import ClusterFacts, stop_risk
from manage.state.status.node_patching import patching_step, remaining_resources


class Patching(Struct, frozen=True):
    """The progress of one node through the software update procedure: standby, update and return to service."""

    node: str
    state: str
    step: str
    """One of begin (in service), moving (in standby with resources still running), empty (safe to patch), away (offline
    or starting) and lost (unclean).
    """
    resources: tuple[str, ...]
    """The resources running on the node."""
    quorum_risk: str
    """Why the node must not be stopped or rebooted now, or an empty string."""


def patching(snapshot: Snapshot, name: str) -> Patching:
    """Return the patching progress of a node. Raise Failure if it does not exist."""
    nodes = [node for node in snapshot.brief_status.nodes if node.kind == "cluster"]
    view = next((each for each in nodes if each.name == name), None)
    if view is None:
        near = did_you_mean(name, [each.name for each in nodes])
        raise Failure(exit_codes.NO_SUCH, f"there is no node '{name}'{near}")
    voters, members = tuple(each.name for each in nodes), tuple(each.name for each in nodes if each.online)
    is_quorate = snapshot.brief_status.summary.coordinator.quorate
    needs_quorum = bool(is_quorate) and cluster_options(snapshot.reading.document).configured_quorum_policy != "ignore"
    facts = ClusterFacts(members, voters, needs_quorum, snapshot.evidence.quorum_rules(voters), wait_for_all=False)
    return Patching(view.name, view.state, patching_step(view), remaining_resources(view), stop_risk(facts, [name]))
