"""Stops nodes and removes them from the cluster configuration.

A member receives the request through the cluster and stops itself. Other nodes are stopped over ssh.

Nodes are removed one at a time, because each removal lowers the quorum threshold. Removing two of three nodes at once
would leave the last node without quorum.
"""

from __future__ import annotations

import time
from contextlib import suppress
from functools import partial

from cib.configuration import voters
from crmd.client import ClientError
from heartbeat.config.ha_cf_editing import without_node
from heartbeat.file_changes import RemoveNode
from heartbeat.ip_addresses import is_loopback
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.cib_backend import read_cib
from manage.common.retrying import MEMBERSHIP_CHANGING, retry
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.drill.evacuation import evacuation_risks
from manage.drill.forecast_inputs import gather
from manage.fencing.sbd.inspection.watchdog_fencing import refuse_loss_of_fencing
from manage.health.node_checks.node_consistency import unused_addresses
from manage.nodes.attributes_and_standby import delete_node_status, node_element, remove_node
from manage.nodes.file_transfer.editing_node_files import change_file
from manage.nodes.joining import firewalld
from manage.nodes.joining.host_facts import addresses_of
from manage.nodes.joining.join_checks import same_but_for_case
from manage.nodes.joining.machine_setup import nodes_of_stack
from manage.nodes.joining.node_removal import (
    REMOVED,
    RING_STATE,
    RING_STATE_FILES,
    credential_paths,
    leave_cluster,
    retired_paths,
)
from manage.nodes.joining.remote_node_admission import remote_names
from manage.nodes.joining.setup_steps import warn_offline_nodes
from manage.nodes.remote_execution.run_on_nodes import NodeResult, command_error_text, is_local_node, run_on
from manage.nodes.setup.leave import change_files, evacuate_node, leave_as_member, refuse_loss_of_majority
from manage.nodes.setup.machine_state import SetupResult
from manage.nodes.setup.remote_nodes import remove_remote_node
from manage.nodes.setup.removed_node_keys import lock_out, require_lock_out
from manage.nodes.setup.ssh_access import revoke_access
from manage.procedures.cluster_lock import require_change_allowed
from manage.procedures.procedure import ProcedureContext, ProcedureError, require_approval, runs_exclusively
from manage.resources.operations.cleanup_targets import check_node_is_down, confirm_forced_removal
from manage.stack.corosync import local_corosync
from manage.stack.corosync.config_rollout import Rollout
from manage.state.status.queries import node_is_online, running_on

STOP_S_MAX, FILE_S_MAX = 3600.0, 60.0
_PUT_AWAY = (
    'set -e; while [ "$1" != -- ]; do rm -rf -- "$1"; shift; done; shift; '
    f'for path; do [ ! -e "$path" ] || {{ rm -rf -- "$path{REMOVED}"; mv "$path" "$path{REMOVED}"; }}; done; '
    "! command -v pacekeeper >/dev/null || pacekeeper take-back >/dev/null"
)
"""The shell equivalent of `joining.node_removal`. It deletes the paths before `--`, and renames the others."""
_PUT_AWAY_COROSYNC = "".join(f"rm -f {RING_STATE / pattern}; " for pattern in RING_STATE_FILES)
LEAVE_S_MAX = 60.0
"""Generous timeout for a stopped node to disappear from the membership."""


@runs_exclusively("'crm cluster remove'", idempotent=True)
def remove_nodes(
    context: ProcedureContext, names: list[str], *, if_needed: bool = False, is_off: bool = False
) -> SetupResult:
    """Remove nodes permanently.

    `if_needed` skips removed nodes and finishes an interrupted removal. `is_off` confirms that the nodes are powered
    off.
    """
    names = _as_configured(context, names)
    if is_off:
        _check_powered_off(context, names)
    if context.force and names == [local_node_name()] and not if_needed:
        require_change_allowed()
        _remove_local(context, names[0])
        return SetupResult("changed")
    unfinished: list[str] = []
    if if_needed:
        names, unfinished = _still_present(context, names)
        if not names:
            return SetupResult("unchanged")
    require_change_allowed()
    remotes = [name for name in names if name in remote_names(context.backend.parsed())]
    members = [name for name in names if name not in (*remotes, *unfinished)]
    _check(context, members, is_off=is_off)
    question = f"Stop {', '.join(names)} and remove {'it' if len(names) == 1 else 'them'} from the cluster permanently?"
    if not context.dry_run:
        require_approval(context, question, "nothing was removed")
    for name in unfinished:
        context.info(f"{name} was only partly removed: it has already lost its quorum vote")
        if not context.dry_run and name in context.backend.client().state().members:
            _make_leave(context, name)
        _remove_traces(context, name)
    for name in remotes:
        _evacuate_remote(context, name)
        remove_remote_node(context, name)
    unreachable = []
    for name in members:
        if is_off:
            _check_powered_off(context, [name])
        elif not context.force:  # The prompt or an earlier removal may have taken a long time.
            _check_evacuation(context, [name])
        if not _remove(context, name, is_off=is_off):
            unreachable.append(name)
    # With the cluster key, a removed node could rejoin, receive the secrets and run commands as root on the members.
    lock_out(context, unreachable)
    return SetupResult("changed")


def _as_configured(context: ProcedureContext, names: list[str]) -> list[str]:
    """Return node names with the capitalisation that they have in the CIB."""
    known = read_copy(context.backend).all_node_names()
    return list(dict.fromkeys(name if name in known else same_but_for_case(known, name) or name for name in names))


def _remove_local(context: ProcedureContext, name: str) -> None:
    """Remove this node, or dissolve the cluster if it has no other node.

    crmsh requires -F for the local node, so the option does not show that the user accepts any other risk.
    """
    is_last = {*voters(context.backend.parsed()), *context.backend.client().state().members} == {name}
    if not is_last:
        _check_evacuation(context, [name])
    try:
        if context.dry_run:
            context.info("the cluster would be dissolved" if is_last else f"{name} would leave the cluster")
        elif is_last:
            evacuate_node(context, name, force=False)
            leave_cluster(NodeDirectories.from_environment(), is_last=True)
            context.info(f"{name} was the last node: the cluster is dissolved")
        else:
            leave_as_member(context, force=False)
    except Failure as error:
        hint = "stop the resources first" if is_last else "use 'crm cluster leave -F'"
        details = (*error.details, f"  For the local node, -F skips no check: {hint}.")
        raise ProcedureError(error.text, details, error.rc) from None


def _still_present(context: ProcedureContext, names: list[str]) -> tuple[list[str], list[str]]:
    """Return two lists: the nodes in `names` that are not yet fully removed, and the subset of those that are already
    gone from the CIB.

    After an interrupted removal, a node can be gone from the CIB but still be a member, or still be listed in ha.cf or
    corosync.conf.
    """
    state, copy = context.backend.client().state(), read_copy(context.backend)
    if not state.quorate:
        raise ProcedureError("this node has no quorum, so its node list may be outdated: nothing was removed")
    configured = {*copy.all_node_names(), *(name for name in names if copy.find_node(name) is not None)}
    present = {*configured, *state.members, *nodes_of_stack()}
    for name in names:
        if name == state.node:
            raise ProcedureError(f"'{name}' is the local node: run 'crm cluster leave' to remove it")
        if name not in present:
            context.info(f"{name} is not a node of this cluster")
    names = [name for name in names if name in present]
    return names, [name for name in names if name not in configured]


def _evacuate_remote(context: ProcedureContext, name: str) -> None:
    """Move all resources off a remote node. Raise ProcedureError if any could be left running unmanaged."""
    if not running_on(read_cib(context.backend), name):
        return
    if context.backend.live and not context.dry_run:
        context.info(f"moving resources off {name}")
        evacuate_node(context, name, context.force)
    elif not (context.force or context.dry_run):
        raise ProcedureError(f"resources are running on {name}: use --force to remove it anyway")


def _is_running(context: ProcedureContext, name: str) -> bool:
    if context.backend.live:
        return name in context.backend.client().state().members
    return node_is_online(read_cib(context.backend), name)


def _check_powered_off(context: ProcedureContext, names: list[str]) -> None:
    """Reject the confirmation that nodes are powered off if one is a member or a remote node."""
    for name in names:
        if name in remote_names(context.backend.parsed()):
            raise ProcedureError(f"remove: --powered-off applies only to cluster nodes, but {name} is a remote node")
        if _is_running(context, name):
            raise ProcedureError(
                f"{name} is declared powered off, but it is a member of the cluster: it was not removed"
            )


def _check(context: ProcedureContext, names: list[str], *, is_off: bool) -> None:
    """Check that nodes can be removed, before changing anything.

    Reject unknown nodes, the local node, the last node and nodes whose resources cannot move.
    """
    copy = read_copy(context.backend)
    for name in names:
        node_element(copy, name)
        if is_local_node(name):
            raise ProcedureError(f"'{name}' is the local node: run 'crm cluster leave' to remove it")
    if set(names) >= set(voters(context.backend.parsed())):
        raise ProcedureError("cannot remove all nodes: to stop the cluster, run 'crm cluster stop --all'")
    if context.force:
        return
    refuse_loss_of_fencing(context.backend.parsed(), names)
    refuse_loss_of_majority(context, names)
    if is_off:
        require_lock_out(context, names)
        return
    for name in names:
        if not _is_running(context, name):
            check_node_is_down(context.backend, name)
    _check_evacuation(context, names)


def _check_evacuation(context: ProcedureContext, names: list[str]) -> None:
    """Raise ProcedureError unless the nodes' resources can be moved without losing a service or data."""
    cib = read_cib(context.backend)
    used = {name: found for name in names if (found := running_on(cib, name))}
    if not used:
        return
    risks: tuple[str, ...] = ()
    if all(is_local_node(name) or _is_removable_via_cluster(context, name) for name in used):
        online = [name for name in names if node_is_online(cib, name)]
        evidence = gather(context.backend)
        risks = tuple(evacuation_risks(context.backend.parsed(), evidence, online, int(time.time())))
        if not risks:
            return
    places = ", ".join(f"{name} ({', '.join(found)})" for name, found in used.items())
    if risks:
        text = f"the resources on {places} cannot move safely: move or stop them first"
    else:
        text = f"resources are running on {places}: run 'crm node standby {next(iter(used))}' to move them"
    details = tuple(f"  {risk}" for risk in risks)
    option = "'crm cluster leave -F'" if is_local_node(names[0]) else "--force"
    raise ProcedureError(f"{text}, or use {option} to stop them there and remove the node anyway", details)


def _remove(context: ProcedureContext, name: str, *, is_off: bool) -> bool:
    """Remove a cluster node. Return False if the cluster key remains on its disk."""
    ha_cf = str(NodeDirectories.from_environment().config / "ha.cf")
    on_corosync = context.backend.live and local_corosync.is_engine()
    if on_corosync:
        # Find out before the node is stopped whether the others can drop it from corosync.conf and keep quorum.
        Rollout(context.backend.client()).remove(name, trial=True)
    is_member, is_erased = _is_removable_via_cluster(context, name), True
    if is_member and not context.dry_run:
        _dismiss(context, name)
    else:
        # Stop the node before deleting it from the CIB, because the cluster cannot fence a deleted node.
        if not context.dry_run:
            is_erased = _stop(context, name, ha_cf, is_off=is_off or context.force)
        elif context.backend.live and not is_member:
            context.warning(
                f"without --dry-run, this command first stops {name} over ssh. The dry run has not checked "
                "that this step would succeed."
            )
        edit(context.backend, partial(remove_node, name=name), context.force)
    if not context.dry_run:
        context.info(f"{name} is stopped and no longer has a vote")
    _remove_traces(context, name)
    return is_erased


def _remove_traces(context: ProcedureContext, name: str) -> None:
    """Finish removing a node that no longer counts towards quorum.

    Delete it from the CIB status section, and from ha.cf or corosync.conf on the other nodes.
    """
    ha_cf = str(NodeDirectories.from_environment().config / "ha.cf")
    delete_node_status(context.backend, name, name)
    if context.dry_run:
        return
    revoke_access(context, name)
    if context.backend.live and local_corosync.is_engine():
        _remove_from_corosync_conf(context, name)
        return
    problems = _remove_from_ha_cf(context, name, ha_cf)
    if problems:
        text = f"{name} was removed, but is still listed in {ha_cf} on {', '.join(problems)}"
        details = tuple(f"  {node}: {problem}" for node, problem in problems.items())
        raise ProcedureError(f"{text}: remove it from the 'node' and 'ucast' lines there", details)


def _remove_from_corosync_conf(context: ProcedureContext, name: str) -> None:
    """Remove a stopped node from the node list. Retry if its departure interrupts the request."""

    def remove() -> Rollout:
        rollout = Rollout(context.backend.client())
        rollout.remove(name)
        rollout.wait_until_applied()
        return rollout

    rollout = retry(remove, LEAVE_S_MAX, only=MEMBERSHIP_CHANGING)
    warn_offline_nodes(context, rollout.off)
    if differing := rollout.with_different_conf:
        raise ProcedureError(f"corosync.conf differs on {', '.join(differing)}: run 'crm corosync push' and 'reload'")


def _is_removable_via_cluster(context: ProcedureContext, name: str) -> bool:
    """Return whether a node can be removed by a request sent over the cluster's own links.

    The node must be a current member, and all members must have joined the DC.
    """
    if not context.backend.live or name not in context.backend.client().state().members:
        return False
    try:
        context.backend.client().change_files(RemoveNode(name, ends=True), trial=True)
    except ClientError as error:
        if error.rc != exit_codes.UNAVAILABLE:
            raise
        return False
    return True


def _dismiss(context: ProcedureContext, name: str) -> None:
    """Move a running node's resources away, delete it from the configuration and make it leave the cluster permanently.

    Raise ProcedureError if it does not leave.
    """
    evacuate_node(context, name, context.force)
    # The node loses its vote while it still runs. If it stopped first, the others could lose quorum, and could then not
    # store the removal.
    edit(context.backend, partial(remove_node, name=name), context.force)
    _make_leave(context, name)


def _make_leave(context: ProcedureContext, name: str) -> None:
    change_files(context, RemoveNode(name, ends=True))
    _wait_until_gone(context, name, STOP_S_MAX)


def _remove_from_ha_cf(context: ProcedureContext, name: str, ha_cf: str) -> dict[str, str]:
    """Remove the node from ha.cf on all other nodes, and return the errors by node."""
    addresses = _addresses(context, name)
    if context.backend.live:
        try:
            told = context.backend.client().change_files(RemoveNode(name, addresses=addresses))
        except ClientError:
            pass  # for example, a member is still joining; edit the files instead
        else:
            failed = {each.node: "; ".join(each.taken.problems) for each in told.members if not each.taken.ok}
            return dict.fromkeys(told.off, "is offline") | failed
    nodes = list(voters(context.backend.parsed()))
    return change_file(nodes, ha_cf, partial(without_node, node=name, addresses=addresses))


def _addresses(context: ProcedureContext, name: str) -> tuple[str, ...]:
    """Return the likely addresses of a node that is being removed.

    These are the addresses that its name resolves to, and configured addresses that belong to no member. They must be
    inferred, because the members may never have received a packet from the node.
    """
    found = [address for address in addresses_of(name) if not is_loopback(address)]
    if context.backend.live:
        with suppress(ClientError):
            members = context.backend.client().change_files(None, trial=True).members
            now = {member.node: member.taken.now for member in members if member.taken.now is not None}
            found += [address for addresses in unused_addresses(now, name).values() for address in addresses]
    return tuple(dict.fromkeys(found))


def _stop(context: ProcedureContext, name: str, ha_cf: str, *, is_off: bool) -> bool:
    """Stop the cluster services on a node and prevent them from starting again. Return whether its keys were deleted.

    Raise ProcedureError if the services may still be running.
    """
    on_corosync = local_corosync.is_engine()
    force = ["-F"] if context.force else []
    command = ["crm", *force, "cluster", "stop"] if on_corosync else ["heartbeat", "stop"]
    stopped = run_on([name], command, STOP_S_MAX, by_ssh=True)[0]
    if stopped.code:
        _accept_unstopped(context, stopped, is_off=is_off)
        return False
    _wait_until_gone(context, name, LEAVE_S_MAX)
    # Move ha.cf aside, or the node would rejoin at its next boot.
    script = _PUT_AWAY_COROSYNC + _PUT_AWAY if on_corosync else _PUT_AWAY
    directories = NodeDirectories.from_environment()
    deleted = credential_paths(directories, on_corosync=on_corosync)
    paths = (*deleted, "--", ha_cf, *retired_paths(directories, on_corosync=on_corosync))
    aside = run_on([name], ["sh", "-c", script, "sh", *map(str, paths)], FILE_S_MAX)[0]
    if aside.code:
        context.warning(f"{name}: cannot remove {ha_cf} and the keys: {command_error_text(aside)}")
        return False  # A node that can still start must be able to reach the others.
    record = str(directories.config / firewalld.RECORD)
    closed = run_on([name], ["sh", "-c", firewalld.CLOSE, "sh", record], FILE_S_MAX)[0]
    if closed.code:
        context.warning(f"{name}: cannot close the cluster's ports in firewalld: {command_error_text(closed)}")
    return True


def _accept_unstopped(context: ProcedureContext, stopped: NodeResult, *, is_off: bool) -> None:
    """Decide whether removal may continue for a node that could not be stopped.

    It may continue only if the node is offline and declared powered off. Otherwise, raise ProcedureError.
    """
    name = stopped.node
    text = f"{name} {'did not stop' if stopped.reached else 'is unreachable over ssh'} ({command_error_text(stopped)})"
    if node_is_online(read_cib(context.backend), name):
        raise ProcedureError(f"{text} and is still a member: run 'heartbeat stop' on it, then remove it")
    if not is_off:
        ways = "if the node is running, run 'crm cluster leave' on it; if it is powered off, use --powered-off"
        raise ProcedureError(f"{text}; it was not removed: {ways}")
    context.warning(f"{text}. Make sure that it is powered off, because the cluster may start its resources elsewhere")
    confirm_forced_removal(context.backend, name)


def _wait_until_gone(context: ProcedureContext, name: str, seconds: float) -> None:
    if context.backend.live and not wait_for(lambda: name not in context.backend.client().state().members, seconds):
        raise ProcedureError(
            f"{name} was asked to stop but is still a member: run 'heartbeat status' on it for the reason"
        )
