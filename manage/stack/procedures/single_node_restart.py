"""Restarts a one-node cluster with a corosync.conf that cannot be reloaded without a loss of quorum."""

from __future__ import annotations

from cib.configuration import cluster_options
from cib.values.attribute_names import base_name
from heartbeat.config.corosync_conf import parse
from ipc.system.node_name import local_node_name
from manage.cib_backend import read_cib
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.resources_needing_corosync import corosync_dependent_service
from manage.nodes.joining.bootstrap import wait_until_it_runs
from manage.nodes.restarting.node_restart import restart_and_wait, restart_local_stack
from manage.procedures import temporary_maintenance
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    clean_exit_on_signal,
    settle,
)
from manage.stack.corosync import local_corosync, service_control
from manage.stack.corosync.config_change_risks import file_risks
from manage.stack.corosync.config_rollout import Rollout, refuse
from manage.state.status.queries import running_on

_PROCEDURE = "corosync-restart"


def check(context: ProcedureContext, rollout: Rollout, text: str) -> None:
    """Raise Failure if the restart with the corosync.conf `text` would fail or would affect resources."""
    with local_corosync.conf_errors_as_failure():
        root = parse(text)
        refuse([risk for risk in file_risks(root) if risk.kind == "startup"], can_force=False)
    if not context.force:
        refuse([risk for risk in rollout.risks(root) if risk.kind == "fencing"], can_force=True)
    problem = "a one-node cluster must restart Corosync for this change"
    cib = read_cib(context.backend)
    running = set(map(base_name, running_on(cib, local_node_name())))
    for primitive in cib.iter("primitive"):
        if primitive.get("id") in running and (service := corosync_dependent_service(primitive)):
            raise ProcedureError(f"{problem}, which {service} does not survive: stop {primitive.get('id')} first")
    if _needs_maintenance(context) and not context.force:
        raise ProcedureError(f"{problem}, and resources are running: use -F to keep them running in maintenance mode")


def apply(context: ProcedureContext, text: str) -> None:
    """Restart with the corosync.conf `text`. If the node does not regain quorum, restore the previous file."""
    before, needs_maintenance = local_corosync.read_text(), _needs_maintenance(context)
    if needs_maintenance:
        context.warning("enabling maintenance mode: if this command is interrupted, repeat it")
        edit(context.backend, lambda copy: temporary_maintenance.begin_maintenance(copy, _PROCEDURE))
        settle(context)
    context.info("restarting the cluster")
    with clean_exit_on_signal():
        try:
            _restart(context, text)
        except BaseException:
            context.warning("restoring the previous corosync.conf: run 'journalctl -u corosync-qdevice' for the cause")
            _restart(context, before)
            end_own_maintenance(context)
            raise
    end_own_maintenance(context)


def end_own_maintenance(context: ProcedureContext) -> None:
    """End the maintenance mode that this run, or an interrupted one, has enabled."""
    if temporary_maintenance.owns_maintenance(read_cib(context.backend), _PROCEDURE):
        settle(context)
        edit(context.backend, lambda copy: temporary_maintenance.end_maintenance(copy, _PROCEDURE))


def _needs_maintenance(context: ProcedureContext) -> bool:
    """Return whether a restart would stop a resource other than a fence device."""
    cib = read_cib(context.backend)
    devices = {each.get("id") for each in cib.iter("primitive") if each.get("class") == "stonith"}
    is_used = any(base_name(name) not in devices for name in running_on(cib, local_node_name()))
    return is_used and not cluster_options(context.backend.parsed()).maintenance_mode


def _restart(context: ProcedureContext, text: str) -> None:
    def restart() -> None:
        restart_local_stack(lambda: local_corosync.write_text(text))
        service_control.sync_qdevice()

    restart_and_wait(context.backend, [local_node_name()], restart)
    wait_until_it_runs(context.backend)
