"""`crm cluster leave`, which removes this node, and `crm cluster address`, which updates a node's address."""

from __future__ import annotations

from functools import partial

from cib.configuration import voters
from crmd.client import ClientError
from crmd.remote_access.remote_node_certificates import is_remote_machine
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from crmsh.levels.framework.confirmations import can_prompt, with_confirmation_flags
from crmsh.levels.setup import cluster_remote_nodes
from crmsh.levels.stack import cluster_on_corosync
from heartbeat.config.ha_cf_values import BadValue, host
from heartbeat.file_changes import FileChange, MoveAddress, RemoveNode
from host.corosync import local_corosync
from host.corosync.config_rollout import Rollout
from host.joining.node_removal import leave_cluster
from host.joining.setup_steps import warn_offline_nodes
from ipc.files.node_directories import NodeDirectories
from manage.actions.edit_configuration import edit
from manage.actions.nodes import change_attribute, remove_node
from manage.actions.watchdog_fencing import refuse_loss_of_fencing
from manage.cib_backend import BackendError, own_name
from manage.status.queries import running_on


def change_files(session: ShellSession, change: FileChange) -> None:
    """Apply a change to the configuration files of all members and reload them. Raise BackendError on failure."""
    try:
        session.backend.client().change_files(change)
    except ClientError as error:
        raise BackendError(error.rc, error.text, error.details) from error


@with_confirmation_flags
def leave(session: ShellSession, arguments: list[str]) -> None:
    """Move this node's resources away and remove the node from the cluster permanently."""
    if arguments:
        raise CommandError(
            f"leave: unexpected argument '{arguments[0]}': expected -y or -F; the command removes only the local node"
        )
    if is_remote_machine(NodeDirectories.from_environment().config):
        cluster_remote_nodes.leave(session)
        return
    name = own_name(session.backend)
    known = list(voters(session.backend.parsed()))
    if known == [name]:
        raise CommandError(f"{name} is the only node and cannot leave: run 'crm cluster stop' to stop the cluster")
    if not session.force:
        refuse_loss_of_fencing(session.backend.parsed(), [name])
    can_prompt(session)
    if not session.confirm(f"Move all resources off {name} and remove it from the cluster permanently?"):
        raise CommandError("nothing was done: confirm at the prompt, or use -y")
    on_corosync = local_corosync.is_engine()
    if on_corosync:
        Rollout(session.backend.client()).remove(name, trial=True)
    if name in known:
        evacuate_node(session, name, session.force)
        edit(session.backend, partial(remove_node, name=name), session.force)
    if on_corosync:
        rollout = Rollout(session.backend.client())
        rollout.remove(name)
        warn_offline_nodes(session, rollout.off)
    else:
        change_files(session, RemoveNode(name))
    leave_cluster(NodeDirectories.from_environment())
    session.info(f"{name} has left the cluster")


def evacuate_node(session: ShellSession, name: str, force: bool) -> None:
    """Put a node in standby and wait for its resources to move.

    If a resource remains and `force` is not set, end the standby and raise CommandError.
    """
    change_attribute(session.backend, name, "standby", "on", "reboot")
    try:
        wait_until_idle(session)
        left = running_on(session.read_cib(), name)
        if left and not force:
            raise CommandError(f"cannot move {', '.join(left)} to another node: use -F to stop these resources instead")
    except BaseException:
        change_attribute(session.backend, name, "standby", None, "reboot")
        raise


def address(session: ShellSession, arguments: list[str]) -> None:
    """Update a node's address on all members."""
    try:
        old, new = map(host, arguments)
    except BadValue as error:
        raise CommandError(f"address: '{error.value}': expected {error.expected}") from None
    if local_corosync.is_engine():
        cluster_on_corosync.address(session, old, new)
        return
    change_files(session, MoveAddress(old, new))
    session.info(f"all members now use {new} instead of {old}")
