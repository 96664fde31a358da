"""Nodes on which another cluster manager still runs while this one takes the cluster over (pure functions).

`crm cluster adopt` moves one node after the other from Corosync and Pacemaker, and the services go on meanwhile. In the
configuration that it begins with, each node has a mark: an attribute with what the node's agents had noted of
themselves, such as promotion scores.

Safety: services on a node that has not come over are known to nobody here, and the other manager would not let them be
touched. So while any mark is there the DC only looks what runs: it starts, stops and fences nothing, whatever the
configuration says. A mark goes as that of what was left running does: when the node is a member and was probed, or is
confirmed to be off.

A node that goes back, or to the other engine, marks itself while it is still a member. That mark names its life, and
outlasts it: the others must have it before they miss the node.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from cib.configuration import ConfiguredNode
from cib.values.other_manager_mark import ENGINE, LIFE, OTHER_MANAGER, from_text
from crmd.recorded.left_running import without
from pengine.graph import PSEUDO_EVENT, Action, Graph


def marked(nodes: Iterable[ConfiguredNode]) -> dict[str, dict[str, str]]:
    """The nodes that have not come over, with their attributes."""
    return {node.uname: from_text(node.attributes[OTHER_MANAGER]) for node in nodes if OTHER_MANAGER in node.attributes}


def noted(mark: Mapping[str, str]) -> dict[str, str]:
    """What of a mark agents had noted."""
    return {name: value for name, value in mark.items() if name not in (LIFE, ENGINE)}


def is_about_to_go(mark: Mapping[str, str], generation: int) -> bool:
    """Whether a member has written its mark in this very life."""
    return mark.get(LIFE) == str(generation)


def looks_only(graph: Graph) -> Graph:
    """Keep of a graph the questions whether something runs and the nodes' leaves, unless they wait for the rest."""
    return without(graph, {action.id for synapse in graph.synapses for action in synapse.actions if not _looks(action)})


def sentence(marks: Mapping[str, Mapping[str, str]]) -> str:
    """What people are told of these nodes."""
    listed = ", ".join(sorted(marks))
    if all(ENGINE in mark for mark in marks.values()):
        return (
            f"A change of the engine has parted {listed} from this node, so nothing is started, stopped or fenced: "
            "the same 'crm cluster engine ENGINE' on both sides ends that; if a node is surely off: "
            "stonith_admin --confirm=NODE."
        )
    return (
        f"Another cluster manager still runs on {listed}, so nothing is started, stopped or fenced: "
        "'crm cluster adopt' there ends that; if a node is surely off: stonith_admin --confirm=NODE."
    )


def _looks(action: Action) -> bool:
    is_probe = action.task == "monitor" and action.task_key.endswith("_monitor_0")
    return is_probe or action.kind == PSEUDO_EVENT or action.task == "do_shutdown"
