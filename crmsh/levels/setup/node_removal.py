"""`crm cluster remove`: stop nodes and remove them from the cluster configuration.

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
from crmd.remote_access.remote_node_certificates import DIRECTORY
from crmsh.levels.framework.command_framework import YES, CommandError, ShellSession
from crmsh.levels.framework.confirmations import can_prompt
from crmsh.levels.setup import cluster_remote_nodes
from crmsh.levels.setup.cluster_leave import change_files, evacuate_node, leave
from crmsh.levels.setup.setup_options import QUIET
from crmsh.levels.setup.unattended_setup import IF_NEEDED, SetupResult
from crmsh.levels.stack import cluster_qdevice
from heartbeat.config.ha_cf_editing import without_node
from heartbeat.file_changes import RemoveNode
from heartbeat.ip_addresses import is_loopback
from host.corosync import local_corosync
from host.corosync.config_rollout import Rollout
from host.health.node_consistency import unused_addresses
from host.joining import firewalld
from host.joining.host_facts import addresses_of
from host.joining.join_checks import same_but_for_case
from host.joining.machine_setup import nodes_of_stack, reject_on_remote_node
from host.joining.node_removal import REMOVED, RING_STATE, RING_STATE_FILES, leave_cluster, retired_paths
from host.joining.remote_node_admission import remote_names
from host.joining.setup_steps import warn_offline_nodes
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.actions.cleanup_targets import check_node_is_down, confirm_forced_removal
from manage.actions.edit_configuration import ActionError, edit, read_copy
from manage.actions.editing_node_files import change_file
from manage.actions.nodes import delete_node_status, node_element, remove_node
from manage.actions.run_on_nodes import NodeResult, command_error_text, is_local_node, run_on
from manage.actions.watchdog_fencing import refuse_loss_of_fencing
from manage.common.tool_error import Failure
from manage.drill.evacuation import evacuation_risks
from manage.drill.forecast_inputs import gather
from manage.status.queries import node_is_online, running_on

FORCE = ("-F", "--force")
_NAMES_FOLLOW = ("-c", "--cluster-node")
"""crmsh's option for naming the node, accepted for compatibility."""
_DEVICE = "--qdevice"
_POWERED_OFF = "--powered-off"
STOP_S_MAX, FILE_S_MAX = 3600.0, 60.0
_PUT_AWAY = (
    f'set -e; rm -rf -- "${{1%/*}}/{DIRECTORY}"; '
    f'for path; do [ ! -e "$path" ] || {{ rm -rf -- "$path{REMOVED}"; mv "$path" "$path{REMOVED}"; }}; done; '
    "! command -v pacekeeper >/dev/null || pacekeeper take-back >/dev/null"
)
"""The shell equivalent of what `host.joining.node_removal` does on the removed node. The first argument is ha.cf."""
_PUT_AWAY_COROSYNC = "".join(f"rm -f {RING_STATE / pattern}; " for pattern in RING_STATE_FILES)
LEAVE_S_MAX = 60.0
"""Generous timeout for a stopped node to disappear from the membership."""


def remove(session: ShellSession, arguments: list[str]) -> None:
    """Remove nodes from the cluster permanently."""
    reject_on_remote_node("remove")
    was_quiet = session.quiet
    session.quiet |= any(word in QUIET for word in arguments)
    try:
        _remove_named(session, [word.removeprefix("--cluster-node=") for word in arguments if word not in QUIET])
    finally:
        session.quiet = was_quiet


def _remove_named(session: ShellSession, arguments: list[str]) -> None:
    options = [word for word in arguments if word.startswith("-")]
    for option in options:
        if option not in (*FORCE, *YES, *_NAMES_FOLLOW, _DEVICE, IF_NEEDED, _POWERED_OFF):
            expected = "-F, -y, --if-needed, --powered-off or --qdevice"
            raise CommandError(f"remove: unknown option '{option}': expected {expected}")
    is_off = _POWERED_OFF in options
    force = session.force or any(option in FORCE for option in options)
    names = list(dict.fromkeys(word for word in arguments if word not in options))
    if _DEVICE in options:
        if names:
            raise CommandError(f"remove: {_DEVICE} takes no node")
        if IF_NEEDED in options or is_off:
            raise CommandError(f"remove: {_POWERED_OFF if is_off else IF_NEEDED} applies only to nodes")
        cluster_qdevice.remove(session, agreed=force or any(option in YES for option in options))
        session.report(SetupResult("changed"))
        return
    if not names or not all(map(str.strip, names)):
        raise CommandError("remove: no node was given; usage: remove [-F] [-y] NODE…")
    names = _as_configured(session, names)
    if is_off:
        _check_powered_off(session, names)
    if force and names == [local_node_name()] and IF_NEEDED not in options:
        _remove_local(session, names[0])
        session.report(SetupResult("changed"))
        return
    unfinished: list[str] = []
    if IF_NEEDED in options:
        names, unfinished = _still_present(session, names)
        if not names:
            session.report(SetupResult("unchanged"))
            return
    remotes = [name for name in names if name in remote_names(session.backend.parsed())]
    members = [name for name in names if name not in (*remotes, *unfinished)]
    _check(session, members, force, is_off=is_off)
    question = f"Stop {', '.join(names)} and remove {'it' if len(names) == 1 else 'them'} from the cluster permanently?"
    can_prompt(session)
    if not (session.dry_run or force or any(option in YES for option in options) or session.confirm(question)):
        raise CommandError("nothing was removed: confirm at the prompt, or use -y")
    for name in unfinished:
        session.info(f"{name} was only partly removed: it has already lost its quorum vote")
        if not session.dry_run and name in session.backend.client().state().members:
            _make_leave(session, name)
        _remove_traces(session, name)
    for name in remotes:
        _evacuate_remote(session, name, force)
        cluster_remote_nodes.remove_remote_node(session, name, force)
    for name in members:
        if is_off:
            _check_powered_off(session, [name])
        elif not force:  # The prompt or an earlier removal may have taken a long time.
            _check_evacuation(session, [name])
        _remove(session, name, force, is_off=is_off)
    session.report(SetupResult("changed"))


def _as_configured(session: ShellSession, names: list[str]) -> list[str]:
    """Return node names with the capitalisation that they have in the CIB."""
    known = read_copy(session.backend).all_node_names()
    return list(dict.fromkeys(name if name in known else same_but_for_case(known, name) or name for name in names))


def _remove_local(session: ShellSession, name: str) -> None:
    """Remove this node, or dissolve the cluster if it has no other node.

    crmsh requires -F for the local node, so the option does not show that the user accepts any other risk.
    """
    is_last = {*voters(session.backend.parsed()), *session.backend.client().state().members} == {name}
    if not is_last:
        _check_evacuation(session, [name])
    before = session.agree, session.force
    session.agree, session.force = True, False
    try:
        if session.dry_run:
            session.info("the cluster would be dissolved" if is_last else f"{name} would leave the cluster")
        elif is_last:
            evacuate_node(session, name, force=False)
            leave_cluster(NodeDirectories.from_environment())
            session.info(f"{name} was the last node: the cluster is dissolved")
        else:
            leave(session, [])
    except Failure as error:
        hint = "stop the resources first" if is_last else "use 'crm cluster leave -F'"
        details = (*error.details, f"  For the local node, -F skips no check: {hint}.")
        raise CommandError(error.text, details, error.rc) from None
    finally:
        session.agree, session.force = before


def _still_present(session: ShellSession, names: list[str]) -> tuple[list[str], list[str]]:
    """Return two lists: the nodes in `names` that are not yet fully removed, and the subset of those that are already
    gone from the CIB.

    After an interrupted removal, a node can be gone from the CIB but still be a member, or still be listed in ha.cf or
    corosync.conf.
    """
    state, copy = session.backend.client().state(), read_copy(session.backend)
    if not state.quorate:
        raise CommandError("this node has no quorum, so its node list may be outdated: nothing was removed")
    configured = {*copy.all_node_names(), *(name for name in names if copy.find_node(name) is not None)}
    present = {*configured, *state.members, *nodes_of_stack()}
    for name in names:
        if name == state.node:
            raise CommandError(f"'{name}' is the local node: run 'crm cluster leave' to remove it")
        if name not in present:
            session.info(f"{name} is not a node of this cluster")
    names = [name for name in names if name in present]
    return names, [name for name in names if name not in configured]


def _evacuate_remote(session: ShellSession, name: str, force: bool) -> None:
    """Move all resources off a remote node. Raise CommandError if any could be left running unmanaged."""
    if not running_on(session.read_cib(), name):
        return
    if session.backend.live and not session.dry_run:
        session.info(f"moving resources off {name}")
        evacuate_node(session, name, force)
    elif not (force or session.dry_run):
        raise CommandError(f"resources are running on {name}: use --force to remove it anyway")


def _is_running(session: ShellSession, name: str) -> bool:
    if session.backend.live:
        return name in session.backend.client().state().members
    return node_is_online(session.read_cib(), name)


def _check_powered_off(session: ShellSession, names: list[str]) -> None:
    """Reject the confirmation that nodes are powered off if one is a member or a remote node."""
    for name in names:
        if name in remote_names(session.backend.parsed()):
            raise CommandError(f"remove: {_POWERED_OFF} applies only to cluster nodes, but {name} is a remote node")
        if _is_running(session, name):
            raise CommandError(f"{name} is declared powered off, but it is a member of the cluster: it was not removed")


def _check(session: ShellSession, names: list[str], force: bool, *, is_off: bool) -> None:
    """Check that nodes can be removed, before changing anything.

    Reject unknown nodes, the local node, the last node and nodes whose resources cannot move.
    """
    copy = read_copy(session.backend)
    for name in names:
        try:
            node_element(copy, name)
        except ActionError as error:
            raise CommandError(error.text, rc=error.rc) from None
        if is_local_node(name):
            raise CommandError(f"'{name}' is the local node: run 'crm cluster leave' to remove it")
    if set(names) >= set(voters(session.backend.parsed())):
        raise CommandError("cannot remove all nodes: to stop the cluster, run 'crm cluster stop --all'")
    if force:
        return
    refuse_loss_of_fencing(session.backend.parsed(), names)
    if is_off:
        return
    for name in names:
        if not _is_running(session, name):
            check_node_is_down(session.backend, name)
    _check_evacuation(session, names)


def _check_evacuation(session: ShellSession, names: list[str]) -> None:
    """Raise CommandError unless the nodes' resources can be moved without losing a service or data."""
    cib = session.read_cib()
    used = {name: found for name in names if (found := running_on(cib, name))}
    if not used:
        return
    risks: tuple[str, ...] = ()
    if all(is_local_node(name) or _is_removable_via_cluster(session, name) for name in used):
        online = [name for name in names if node_is_online(cib, name)]
        evidence = gather(session.backend)
        risks = tuple(evacuation_risks(session.backend.parsed(), evidence, online, int(time.time())))
        if not risks:
            return
    places = ", ".join(f"{name} ({', '.join(found)})" for name, found in used.items())
    if risks:
        text = f"the resources on {places} cannot move safely: move or stop them first"
    else:
        text = f"resources are running on {places}: run 'crm node standby {next(iter(used))}' to move them"
    details = tuple(f"  {risk}" for risk in risks)
    option = "'crm cluster leave -F'" if is_local_node(names[0]) else "--force"
    raise CommandError(f"{text}, or use {option} to stop them there and remove the node anyway", details)


def _remove(session: ShellSession, name: str, force: bool, *, is_off: bool) -> None:
    ha_cf = str(NodeDirectories.from_environment().config / "ha.cf")
    on_corosync = session.backend.live and local_corosync.is_engine()
    if on_corosync:
        Rollout(session.backend.client()).remove(name, trial=True)
    is_member = _is_removable_via_cluster(session, name)
    if is_member and not session.dry_run:
        _dismiss(session, name, force)
    else:
        if not session.dry_run:
            _stop(session, name, ha_cf, force or is_off)
        elif session.backend.live and not is_member:
            session.warning(
                f"without --dry-run, this command first stops {name} over ssh. The dry run has not checked "
                "that this step would succeed."
            )
        edit(session.backend, partial(remove_node, name=name), force)
    if not session.dry_run:
        session.info(f"{name} is stopped and no longer has a vote")
    _remove_traces(session, name)


def _remove_traces(session: ShellSession, name: str) -> None:
    """Finish removing a node that no longer counts towards quorum.

    Delete it from the CIB status section, and from ha.cf or corosync.conf on the other nodes.
    """
    ha_cf = str(NodeDirectories.from_environment().config / "ha.cf")
    delete_node_status(session.backend, name, name)
    if session.dry_run:
        return
    if session.backend.live and local_corosync.is_engine():
        _remove_from_corosync_conf(session, name)
        return
    problems = _remove_from_ha_cf(session, name, ha_cf)
    for node, problem in problems.items():
        session.error(f"{node}: {problem}")
    if problems:
        text = f"{name} was removed, but is still listed in {ha_cf} on {', '.join(problems)}"
        raise CommandError(f"{text}: remove it from the 'node' and 'ucast' lines there")


def _remove_from_corosync_conf(session: ShellSession, name: str) -> None:
    """Remove a stopped node from the node list. Retry if its departure interrupts the request."""
    deadline = time.monotonic() + LEAVE_S_MAX
    while True:
        try:
            rollout = Rollout(session.backend.client())
            rollout.remove(name)
            rollout.wait_until_applied()
            break
        except Failure as error:
            # File changes are unavailable until the remaining members have joined the DC again.
            if error.rc not in (exit_codes.TRY_AGAIN, exit_codes.UNAVAILABLE) or time.monotonic() > deadline:
                raise
            time.sleep(0.1)
    warn_offline_nodes(session, rollout.off)
    if differing := rollout.with_different_conf:
        raise CommandError(f"corosync.conf differs on {', '.join(differing)}: run 'crm corosync push' and 'reload'")


def _is_removable_via_cluster(session: ShellSession, name: str) -> bool:
    """Return whether a node can be removed by a request sent over the cluster's own links.

    The node must be a current member, and all members must support that request.
    """
    if not session.backend.live or name not in session.backend.client().state().members:
        return False
    try:
        session.backend.client().change_files(RemoveNode(name, ends=True), trial=True)
    except ClientError as error:
        if error.rc != exit_codes.UNAVAILABLE:
            raise CommandError(error.text, error.details, error.rc) from None
        return False
    return True


def _dismiss(session: ShellSession, name: str, force: bool) -> None:
    """Move a running node's resources away, delete it from the configuration and make it leave the cluster permanently.

    Raise CommandError if it does not leave.
    """
    evacuate_node(session, name, force)
    edit(session.backend, partial(remove_node, name=name), force)
    _make_leave(session, name)


def _make_leave(session: ShellSession, name: str) -> None:
    change_files(session, RemoveNode(name, ends=True))
    _wait_until_gone(session, name, STOP_S_MAX)


def _remove_from_ha_cf(session: ShellSession, name: str, ha_cf: str) -> dict[str, str]:
    """Remove the node from ha.cf on all other nodes, and return the errors by node."""
    addresses = _addresses(session, name)
    if session.backend.live:
        try:
            told = session.backend.client().change_files(RemoveNode(name, addresses=addresses))
        except ClientError:
            pass  # a member with an earlier version does not support this; edit the files instead
        else:
            return dict.fromkeys(told.off, "is offline")
    nodes = list(voters(session.backend.parsed()))
    return change_file(nodes, ha_cf, partial(without_node, node=name, addresses=addresses))


def _addresses(session: ShellSession, name: str) -> tuple[str, ...]:
    """Return the likely addresses of a node that is being removed.

    These are the addresses that its name resolves to, and configured addresses that belong to no member. They must be
    inferred, because the members may never have received a packet from the node.
    """
    found = [address for address in addresses_of(name) if not is_loopback(address)]
    if session.backend.live:
        with suppress(ClientError):
            members = session.backend.client().change_files(None, trial=True).members
            now = {member.node: member.taken.now for member in members if member.taken.now is not None}
            found += [address for addresses in unused_addresses(now, name).values() for address in addresses]
    return tuple(dict.fromkeys(found))


def _stop(session: ShellSession, name: str, ha_cf: str, force: bool) -> None:
    """Stop the cluster services on a node and prevent them from starting again.

    Raise CommandError if they may still be running.
    """
    on_corosync = local_corosync.is_engine()
    stopped = run_on(
        [name], ["crm", "cluster", "stop"] if on_corosync else ["heartbeat", "stop"], STOP_S_MAX, by_ssh=True
    )[0]
    if stopped.code:
        _accept_unstopped(session, stopped, ha_cf, force)
        return
    _wait_until_gone(session, name, LEAVE_S_MAX)
    # Move ha.cf aside, or the node would rejoin at its next boot.
    script = _PUT_AWAY_COROSYNC + _PUT_AWAY if on_corosync else _PUT_AWAY
    paths = retired_paths(NodeDirectories.from_environment(), on_corosync=on_corosync)
    aside = run_on([name], ["sh", "-c", script, "sh", ha_cf, *map(str, paths)], FILE_S_MAX)[0]
    if aside.code:
        session.warning(
            f"{name}: {command_error_text(aside)}; remove {ha_cf} on that node, "
            "or it will rejoin the cluster at its next start"
        )
        return  # A node that can still start must be able to reach the others.
    record = str(NodeDirectories.from_environment().config / firewalld.RECORD)
    closed = run_on([name], ["sh", "-c", firewalld.CLOSE, "sh", record], FILE_S_MAX)[0]
    if closed.code:
        session.warning(f"{name}: cannot close the cluster's ports in firewalld: {command_error_text(closed)}")


def _accept_unstopped(session: ShellSession, stopped: NodeResult, ha_cf: str, force: bool) -> None:
    """Decide whether removal may continue for a node that could not be stopped.

    It may continue only if the node is offline and `force` is set. Otherwise, raise CommandError.
    """
    name = stopped.node
    text = f"{name} {'did not stop' if stopped.reached else 'is unreachable over ssh'} ({command_error_text(stopped)})"
    if node_is_online(session.read_cib(), name):
        raise CommandError(f"{text} and is still a member: run 'heartbeat stop' on it, then remove it")
    if not force:
        ways = "if the node is running, run 'crm cluster leave' on it; if it is powered off, use --powered-off"
        raise CommandError(f"{text}; it was not removed: {ways}")
    session.warning(
        f"{text}. Make sure that it is powered off, because the cluster may start its resources "
        f"elsewhere. Before you power it on again, remove {ha_cf} from its disk, or it will rejoin the "
        "cluster"
    )
    confirm_forced_removal(session.backend, name)


def _wait_until_gone(session: ShellSession, name: str, seconds: float) -> None:
    deadline = time.monotonic() + seconds
    while session.backend.live and name in session.backend.client().state().members:
        if time.monotonic() > deadline:
            raise CommandError(
                f"{name} was asked to stop but is still a member: run 'heartbeat status' on it for the reason"
            )
        time.sleep(0.1)
