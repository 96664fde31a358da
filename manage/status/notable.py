"""Which histories of resources have something to tell: the others only say that what should run does."""

from __future__ import annotations

from heapq import nlargest

from cib.values.attribute_names import FAIL_COUNT, base_name
from cib.values.element import Element
from cib.values.scalars import leading_integer
from pengine.run.working import Cluster

_UNDER_WAY = "-1"
"""The status of an operation that has not ended."""


def notable_histories(root: Element, cluster: Cluster, newest: int) -> set[tuple[str, str]]:
    """Ids of nodes and resources where something failed, is under way, or is one of the newest operations.

    A monitor that only found that all is well is none of those.
    """
    found = {(failure.node.id, failure.resource_id) for failure in cluster.failed_operations}
    counted = {
        (node.id, name.removeprefix(FAIL_COUNT).partition("#")[0])
        for node in cluster.nodes for name in node.attributes if name.startswith(FAIL_COUNT)
    }  # fmt: skip
    done: list[tuple[int, str, str]] = []
    online = {node.id for node in cluster.nodes if node.online}
    # On most nodes a resource was only looked for. What the policy engine has read tells that sooner than the elements.
    idle = {
        each.id or "": {history.id for history in each.resources if history.not_running}
        for each in cluster.state.node_status
    }  # fmt: skip
    for state in root.iter("node_state"):
        node = state.get("id", "")
        unused = idle.get(node, ())
        for resource in state.iter("lrm_resource"):
            name = resource.get("id", "")
            if counted and not counted.isdisjoint({(node, name), (node, base_name(name))}):
                found.add((node, name))
            if name in unused:
                continue
            for entry in resource:
                if entry.get("op-status") == _UNDER_WAY:
                    found.add((node, name))
                elif node in online and entry.get("operation") != "monitor":
                    done.append((leading_integer(entry.get("last-rc-change")) or 0, node, name))
    return found | {(node, name) for _, node, name in nlargest(newest, done, key=lambda each: each[0])}
