"""Keeps the cluster passive while some nodes still run another cluster manager.

`crm cluster adopt` migrates nodes from Corosync and Pacemaker one at a time while the services keep running. In the
initial configuration, every node has a mark: an attribute that holds the values set by its agents, such as promotion
scores.

The state of the services on an unmigrated node is unknown, and they belong to the other manager. While any mark exists,
the DC therefore only probes. It never starts, stops or fences, regardless of the configuration. A mark is removed when
its node has joined and been probed, or is confirmed as down.

A node that migrates back, or to the other cluster stack, marks itself while it is still a member. That mark names its
incarnation and is kept while that incarnation is a member, so the other nodes have it before the node disappears.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from cib.configuration import ConfiguredNode
from cib.values.other_manager_attribute import ENGINE, LIFE, OTHER_MANAGER, from_text
from crmd.recorded.graph_filters import without
from pengine.graph import PSEUDO_EVENT, Action, Graph


def marked(nodes: Iterable[ConfiguredNode]) -> dict[str, dict[str, str]]:
    """Return the nodes that the CIB records as running another cluster manager, each with its saved attributes."""
    return {node.uname: from_text(node.attributes[OTHER_MANAGER]) for node in nodes if OTHER_MANAGER in node.attributes}


def saved_attributes(mark: Mapping[str, str]) -> dict[str, str]:
    """Return the node attributes that a node saved before it switched to another cluster manager.

    `mark` is its parsed `runs-other-manager` attribute, whose internal bookkeeping entries are left out.
    """
    return {name: value for name, value in mark.items() if name not in (LIFE, ENGINE)}


def is_about_to_go(mark: Mapping[str, str], generation: int) -> bool:
    """Return whether a member has announced a switch to another cluster manager but has not left yet.

    This is the case if the member has not restarted since it set its `runs-other-manager` attribute.
    """
    return mark.get(LIFE) == str(generation)


def probes_only(graph: Graph) -> Graph:
    """Return the graph with only the probes and node shutdowns that depend on no other action."""
    return without(
        graph, {action.id for synapse in graph.synapses for action in synapse.actions if not _is_passive(action)}
    )


def passive_notice(marks: Mapping[str, Mapping[str, str]]) -> str:
    """Return the status message for a cluster in which some nodes run another cluster manager or cluster stack.

    The message explains that no resource is started or stopped, and no node is fenced, until this is resolved.
    """
    listed = ", ".join(sorted(marks))
    if all(ENGINE in mark for mark in marks.values()):
        return (
            f"A change of the cluster stack has separated {listed} from this node, so nothing is "
            "started, stopped or fenced. To reconnect the nodes, run 'crm cluster engine ENGINE' in "
            "both partitions, with the same stack as ENGINE. Only if you have verified that a node is "
            "powered off, run 'stonith_admin --confirm=NODE'."
        )
    return (
        f"Another cluster manager still runs on {listed}, so nothing is started, stopped or fenced. Run "
        "'crm cluster adopt' there to finish the migration. Only if you have verified that a node is "
        "powered off, run 'stonith_admin --confirm=NODE'."
    )


def _is_passive(action: Action) -> bool:
    is_probe = action.task == "monitor" and action.task_key.endswith("_monitor_0")
    return is_probe or action.kind == PSEUDO_EVENT or action.task == "do_shutdown"
