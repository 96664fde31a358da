"""The steps that creating, joining, restoring and migrating a cluster have in common."""

from __future__ import annotations

from collections.abc import Sequence

from crmd.remote_access.remote_node_certificates import is_remote_machine
from heartbeat.corosync import config_files
from heartbeat.messages import Engine
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.cib_backend import BackendError
from manage.installation.system.system_setup import claim_commands_and_units
from manage.nodes.joining import corosync_join, node_service_control, remoted_control, sbd_join
from manage.nodes.joining.config_file_transfer import JoinFiles
from manage.nodes.joining.host_facts import other_software
from manage.nodes.joining.invitation_control import withdraw
from manage.nodes.joining.messages import Finding
from manage.nodes.joining.new_node_client import roll_back_join
from manage.procedures.procedure import ProcedureContext, ProcedureError


def refuse_findings(context: ProcedureContext, found: Sequence[Finding], consequence: str) -> None:
    """Report the problems found by preflight checks.

    Blocking problems raise ProcedureError unless the procedure is forced. All other problems are reported as warnings.
    """
    refusing = []
    for finding in found:
        line = f"{finding.text}{f': {finding.remedy}' if finding.remedy else ''}"
        if finding.refuses and not context.force:
            refusing.append(f"  {line}")
        else:
            context.warning(line)
    if refusing:
        raise ProcedureError(f"{consequence} (use -F to proceed anyway)", tuple(refusing))


def roll_back_interrupted_join(context: ProcedureContext, entrance: JoinFiles) -> None:
    """Roll back the changes of an earlier join that was killed."""
    if entrance.is_open and context.dry_run:
        raise ProcedureError("--dry-run: an earlier join was interrupted, and would be completed or rolled back first")
    if entrance.is_open:
        context.info("an earlier join was interrupted: rolling back its changes")
        roll_back_join(entrance)


def refuse_running(context: ProcedureContext) -> None:
    """Raise ProcedureError if this machine is a running cluster node or a remote node."""
    if is_remote_machine(NodeDirectories.from_environment().config):
        raise ProcedureError("this machine is a remote node of a cluster: run 'crm cluster leave' first")
    try:
        state = context.backend.client().state()
    except BackendError:
        return
    members = ", ".join(state.members) or state.node
    raise ProcedureError(f"a cluster is already running on this machine ({members}): run 'crm cluster stop' first")


def corosync_conflicts(engine: Engine) -> list[Finding]:
    """Return the conflicts between a local Corosync installation and the cluster stack `engine`.

    If `engine` is Corosync, a daemon that only runs with the package's default configuration does not count as a
    conflict.
    """
    if engine == "corosync" and corosync_join.foreign_conf() is None:
        return []
    others = set(other_software(but_corosync=True))
    return [each for each in other_software(only_running=engine == "corosync") if each not in others]


def confirm_corosync_files(context: ProcedureContext) -> None:
    """Ask before replacing another cluster's corosync.conf. Raise ProcedureError if the user does not confirm."""
    path = corosync_join.foreign_conf()
    if path is not None and not context.approves(f"{path} belongs to another cluster. Move it and its key aside?"):
        raise ProcedureError(
            f"{path} belongs to another cluster; nothing was changed. Confirm at the prompt or use -y to move it aside",
            ("  to migrate that cluster instead, run 'crm cluster adopt --keep-corosync'",),
        )


def finish_node_setup(context: ProcedureContext, entrance: JoinFiles) -> None:
    """Finish setting up a new node.

    Keep a backup of the replaced files, make the standard cluster commands run Pacekeeper's tools, and enable start at
    boot.
    """
    is_remote = is_remote_machine(NodeDirectories.from_environment().config)
    withdraw(NodeDirectories.from_environment())  # A token of the previous cluster must not admit a node to this one.
    # Commit last, so that repeating a killed command still enables the node.
    try:
        _enable(context, is_remote=is_remote)
    except Exception:
        _commit(context, entrance, is_remote=is_remote)  # The node runs, so no later command may roll it back.
        raise
    _commit(context, entrance, is_remote=is_remote)


def _commit(context: ProcedureContext, entrance: JoinFiles, *, is_remote: bool) -> None:
    sbd_join.commit()
    for kept in entrance.commit():
        is_of_cluster = not (is_remote or kept.startswith(str(config_files.DIRECTORY)))
        context.info(
            f"the files {'of the previous cluster' if is_of_cluster else 'that were replaced'} are now in {kept}"
        )


def _enable(context: ProcedureContext, *, is_remote: bool) -> None:
    try:
        if aside := claim_commands_and_units():
            names = f"{len(aside)} commands, such as {aside[0].name}, now run Pacekeeper's tools"
            context.info(
                f"{names}; the original commands from other packages were renamed (for example to {aside[0]}.distrib)"
            )
    except Failure as error:
        context.warning(
            f"{': '.join((error.text, *error.details))}. Run 'pacekeeper place' to install Pacekeeper's commands. "
            "Until then, programs may call the tools of another cluster manager"
        )
    if not (remoted_control.enable(wanted=True) if is_remote else node_service_control.enable()):
        command = "crm cluster start" if is_remote else "heartbeat start"
        context.warning(f"the cluster could not be enabled at boot: run '{command}' after each boot")


def warn_offline_nodes(context: ProcedureContext, off: Sequence[str]) -> None:
    """Report how to update each node that was offline when the node list changed."""
    for name in off:
        ways = f"run 'crm corosync pull {local_node_name()}' on that node, or 'crm cluster add {name}' on this one"
        context.warning(f"{name} is offline and cannot rejoin with its old corosync.conf: {ways}")
