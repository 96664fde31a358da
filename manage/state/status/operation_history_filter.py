"""Selects the operation histories worth displaying, so that a quick status can skip all others."""

from __future__ import annotations

from heapq import nlargest

from cib.values.attribute_names import FAIL_COUNT, base_name
from cib.values.scalars import leading_integer
from cib.values.xml_element_interface import Element
from ipc.tolerated_failures import TOLERATED_FAILURES
from pengine.working_set.cluster_model import Cluster

_PENDING_STATUS = "-1"
"""The op-status of a pending operation."""


def notable_histories(root: Element, cluster: Cluster, newest: int) -> set[tuple[str, str]]:
    """Return (node ID, resource ID) for each history with a failed, tolerated, pending or recent operation.

    The last `newest` operations count as recent. Successful monitors are ignored.
    """
    found = {(failure.node.id, failure.resource_id) for failure in cluster.failed_operations}
    counted = {
        (node.id, name.removeprefix(FAIL_COUNT).partition("#")[0])
        for node in cluster.nodes for name in node.attributes if name.startswith(FAIL_COUNT)
    }  # fmt: skip
    done: list[tuple[int, str, str]] = []
    online = {node.id for node in cluster.nodes if node.online}
    # On most nodes a resource was only probed. The scheduler's state shows that faster than the XML does.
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
                if entry.get("op-status") == _PENDING_STATUS or entry.get(TOLERATED_FAILURES):
                    found.add((node, name))
                elif node in online and entry.get("operation") != "monitor":
                    done.append((leading_integer(entry.get("last-rc-change")) or 0, node, name))
    return found | {(node, name) for _, node, name in nlargest(newest, done, key=lambda each: each[0])}
