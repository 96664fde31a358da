"""The maintenance mode in which a run without downtime restarts each node, and the conditions to begin and end it."""

from __future__ import annotations

from collections.abc import Iterator

from cib.configuration import cluster_options, nodes
from cib.document import Document
from cib.property_requests import delete_node_attribute
from cib.values.attribute_names import LEFT_RUNNING, base_name
from crmd.recorded.left_running import marks
from manage.cib_backend import Backend
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.rolling_restart.run_state import Run
from manage.procedures import rolling_restart_record as record
from manage.procedures import temporary_maintenance
from manage.resources.operations.maintenance_end import steps_when_managed
from manage.state.status.model import ClusterStatus

_PROCEDURE = "rolling-restart"


def objections(status: ClusterStatus, node: str) -> Iterator[str]:
    """Describe why a node cannot be restarted in maintenance mode."""
    for each in status.nodes:
        if each.kind == "cluster" and (not each.online or each.unclean or each.pending or each.shutdown):
            yield f"{each.name} is not online"
        elif each.kind != "cluster" and each.name == node:
            yield f"{node} is a remote node, and --no-downtime restarts only members. See 'crm help manual upgrade'"


def is_held(document: Document) -> bool:
    """Return whether maintenance mode is in effect, and belongs to a rolling restart."""
    is_own = temporary_maintenance.owns_maintenance(document.root, _PROCEDURE)
    return is_own and cluster_options(document).maintenance_mode


def begin(backend: Backend, run: Run) -> None:
    """Turn maintenance mode on, unless a user has just done so or has aborted the run."""

    def change(copy: WorkingCopy) -> None:
        if record.read(copy.document) == run.record and not cluster_options(copy.document).maintenance_mode:
            temporary_maintenance.begin_maintenance(copy, _PROCEDURE)

    edit(backend, change)


def end(backend: Backend) -> None:
    edit(backend, lambda copy: temporary_maintenance.end_maintenance(copy, _PROCEDURE))


def has_stale_mark(document: Document, node: str) -> bool:
    """Return whether a DC of release 1.2 has probed all that a node left running, but has kept the node's mark.

    On a CIB of more than about 500 elements, that release rejects its own request to delete the mark. Call this only
    while the DC is idle, and after the node has rejoined.
    """
    if not cluster_options(document).values.get("dc-version", "").startswith("1.2."):
        return False
    histories = document.root.xpath("status/node_state[@uname=$node]/lrm/*/lrm_resource[lrm_rsc_op]", node=node)
    probed = {base_name(each.get("id", "")) for each in histories}
    left = [each.id for mark in marks(nodes(document)) if mark.node == node for each in mark.resources]
    return bool(left) and probed.issuperset(map(base_name, left))


def delete_mark(backend: Backend, node: str) -> None:
    """Delete the attribute that lists the resources that a node left running."""
    backend.apply(
        [delete_node_attribute(each.id, LEFT_RUNNING) for each in nodes(backend.parsed()) if each.uname == node]
    )


def end_risks(document: Document) -> Iterator[str]:
    """Describe why maintenance mode must stay on.

    Even a start counts. The resource ran before, so the new agent may have failed to recognize its running instance.
    """
    for each in nodes(document):
        if each.attributes.get(LEFT_RUNNING):
            yield f"the resources on {each.uname} have not been probed"
    if steps := steps_when_managed(document):
        yield f"ending maintenance would {', '.join(each.text for each in steps)}"
