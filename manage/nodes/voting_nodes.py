"""Adds nodes to the CIB's node list and deletes them, which changes the quorum. No machine is set up or stopped."""

from __future__ import annotations

from cib.configuration import voteless_nodes
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.attributes_and_standby import (
    add_node,
)
from manage.procedures.procedure import ProcedureContext, ProcedureError
from manage.resources.operations.cleanup_targets import (
    check_node_is_down,
    confirm_forced_removal,
    remove_node_everywhere,
)
from manage.state.status.queries import node_is_online


def add_nodes(context: ProcedureContext, names: list[str]) -> None:
    """Give nodes a quorum vote."""
    _check_new(context, names)

    of_ring = dict(context.backend.client().state().node_ids) if context.backend.live else {}

    def change(copy: WorkingCopy) -> None:
        for name in names:
            add_node(copy, name, str(of_ring.get(name, "")))

    edit(context.backend, change, context.force)


def _check_new(context: ProcedureContext, names: list[str]) -> None:
    """Refuse to add nodes that have not joined the cluster yet, unless forced.

    A configured node that is absent raises the quorum threshold, and is considered lost and fenced.
    """
    if not context.backend.live:
        return
    members = context.backend.client().state().members
    voteless = voteless_nodes(context.backend.parsed())  # these are rejected later, even when forced
    absent = ", ".join(name for name in names if name not in members and name not in voteless)
    if not absent:
        return
    text = (
        f"{absent} is not in the cluster yet: start heartbeat there first, with the same authkeys file "
        "and with all nodes listed in ha.cf. The node joins without a quorum vote. Then run 'crm node "
        "add' to give it one"
    )
    risk = (
        "If added now, the node is considered lost: it is fenced if fencing is enabled, and configuration "
        "changes may need --force"
    )
    if not context.force:
        raise ProcedureError(text, (f"{risk} (--force adds it anyway)",))
    context.warning(f"{text}. {risk}")


def delete_node(context: ProcedureContext, name: str, *, is_forced: bool) -> None:
    """Delete a node that is known to be down. `is_forced` declares that it is."""
    copy = read_copy(context.backend)
    if name in voteless_nodes(copy.document) and name not in copy.member_names() and not is_forced:
        raise ProcedureError(
            f"node '{name}' is defined by a resource: stop and delete that resource first, or use --force"
        )
    if node_is_online(copy.cib, name) and not is_forced:
        raise ProcedureError(f"node '{name}' is online: stop the cluster there first, or use --force")
    if not is_forced:
        check_node_is_down(context.backend, name)
    elif released := confirm_forced_removal(context.backend, name):
        context.warning(f"{name} is now considered powered off, so {', '.join(released)} may start elsewhere")
    remove_node_everywhere(context.backend, name, context.force)
    if context.backend.live and name in copy.member_names() and node_is_online(copy.cib, name):
        context.info(f"{name} is still running: to stop a node and remove it permanently, use 'crm cluster remove'")
