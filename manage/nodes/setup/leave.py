"""Removes the local node from its cluster, with the steps that the removal of other nodes shares."""

from __future__ import annotations

from functools import partial

from cib.configuration import node_id, voters
from cib.typed_views.transient_node_attributes import transient_values
from cib.values.attribute_names import DRILL_STANDBY, REMOVAL
from cib.values.scalars import is_true
from heartbeat.file_changes import FileChange, RemoveNode
from ipc.files.node_directories import NodeDirectories
from manage.cib_backend import BackendError, own_name, read_cib
from manage.common.error_conversion import client_errors_as
from manage.configuration.change.edit_configuration import edit
from manage.fencing.sbd.inspection.watchdog_fencing import refuse_loss_of_fencing
from manage.nodes.attributes_and_standby import change_attribute, remove_node
from manage.nodes.joining.node_removal import leave_cluster
from manage.nodes.joining.setup_steps import warn_offline_nodes
from manage.nodes.setup.ssh_access import revoke_access
from manage.procedures.procedure import ProcedureContext, ProcedureError, require_approval, runs_exclusively, settle
from manage.stack.corosync import local_corosync
from manage.stack.corosync.config_rollout import Rollout
from manage.state.status.queries import running_on


@runs_exclusively("'crm cluster leave'")
def leave_as_member(context: ProcedureContext, *, force: bool) -> None:
    """Move this node's resources away and remove the node permanently. Only `force` overrides the checks."""
    name = own_name(context.backend)
    known = list(voters(context.backend.parsed()))
    if known == [name]:
        raise ProcedureError(f"{name} is the only node and cannot leave: run 'crm cluster stop' to stop the cluster")
    if not force:
        refuse_loss_of_fencing(context.backend.parsed(), [name])
        refuse_loss_of_majority(context, [name])
    require_approval(context, f"Move all resources off {name} and remove it from the cluster permanently?")
    on_corosync = local_corosync.is_engine()
    if on_corosync:
        # Find out before any resource moves whether the others can drop this node from corosync.conf and keep quorum.
        Rollout(context.backend.client()).remove(name, trial=True)
    if name in known:
        evacuate_node(context, name, force)
        revoke_access(context, name)
        edit(context.backend, partial(remove_node, name=name), force)
    if on_corosync:
        rollout = Rollout(context.backend.client())
        rollout.remove(name)
        warn_offline_nodes(context, rollout.off)
    else:
        change_files(context, RemoveNode(name))
    # Stop last, because the steps above need this node's controller and its membership.
    leave_cluster(NodeDirectories.from_environment())
    context.info(f"{name} has left the cluster")


def refuse_loss_of_majority(context: ProcedureContext, names: list[str]) -> None:
    """Raise ProcedureError if too few of the remaining nodes are online to store the removal of running nodes.

    The commit would fail too, but only after the resources have moved.
    """
    members = set(context.backend.client().state().members) if context.backend.live else set()
    remaining = set(voters(context.backend.parsed()))
    for name in names:
        remaining.discard(name)
        if name in members and 2 * len(remaining & members) <= len(remaining):
            offline = ", ".join(sorted(remaining - members))
            raise ProcedureError(
                f"without {name}, the online nodes would not be a majority, so nothing was changed: "
                f"start or remove {offline} first"
            )


def evacuate_node(context: ProcedureContext, name: str, force: bool) -> None:
    """Put a node in standby and wait for its resources to move.

    If a resource remains and `force` is not set, end the standby and raise ProcedureError. The standby is marked as
    the removal's own, so a later run can end it too. A standby that a user has set never ends.
    """
    try:
        if not is_true(_transient(context, name).get("standby")):
            # Write the mark first. A killed command would otherwise leave a standby that no later run recognizes.
            change_attribute(context.backend, name, REMOVAL, "true", "reboot")
            change_attribute(context.backend, name, "standby", DRILL_STANDBY, "reboot")
        settle(context)
        left = running_on(read_cib(context.backend), name)
        if left and not force:
            raise ProcedureError(
                f"cannot move {', '.join(left)} to another node: use -F to stop these resources instead"
            )
    except BaseException:
        if REMOVAL in (attributes := _transient(context, name)):
            if attributes.get("standby") == DRILL_STANDBY:
                change_attribute(context.backend, name, "standby", None, "reboot")
            change_attribute(context.backend, name, REMOVAL, None, "reboot")
        raise


def _transient(context: ProcedureContext, name: str) -> dict[str, str]:
    document = context.backend.parsed()
    return transient_values(document, node_id(document, name))


def change_files(context: ProcedureContext, change: FileChange) -> None:
    """Apply a change to the configuration files of all members and reload them. Raise BackendError if it is refused."""
    with client_errors_as(BackendError):
        answer = context.backend.client().change_files(change)
    for problem in answer.problems:
        context.warning(f"ha.cf was not updated on {problem}: fix the problem, then run 'crm cluster check' there")
