"""Restarts a one-node cluster with a corosync.conf that cannot be reloaded without a loss of quorum."""

from __future__ import annotations

from cib.configuration import cluster_options
from cib.values.attribute_names import base_name
from crmsh.invocation.cib_selection import live_backend
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from heartbeat.config.corosync_conf import parse
from host.corosync import local_corosync, service_control
from host.corosync.config_change_risks import file_risks
from host.corosync.config_rollout import Rollout, refuse
from host.joining import node_service_control
from host.joining.bootstrap import wait_until_it_runs
from ipc.system.node_name import local_node_name
from manage.actions.edit_configuration import set_property
from manage.actions.procedure import clean_exit_on_signal
from manage.configuration.resources_needing_corosync import corosync_dependent_service
from manage.status.queries import running_on


def check(session: ShellSession, rollout: Rollout, text: str) -> None:
    """Raise Failure if the restart with the corosync.conf `text` would fail or would affect resources."""
    with local_corosync.conf_errors_as_failure():
        root = parse(text)
        refuse([risk for risk in file_risks(root) if risk.kind == "startup"], can_force=False)
    if not session.force:
        refuse([risk for risk in rollout.risks(root) if risk.kind == "fencing"], can_force=True)
    problem = "a one-node cluster must restart Corosync for this change"
    cib = session.read_cib()
    running = set(map(base_name, running_on(cib, local_node_name())))
    for primitive in cib.iter("primitive"):
        if primitive.get("id") in running and (service := corosync_dependent_service(primitive)):
            raise CommandError(f"{problem}, which {service} does not survive: stop {primitive.get('id')} first")
    if _needs_maintenance(session) and not session.force:
        raise CommandError(f"{problem}, and resources are running: use -F to keep them running in maintenance mode")


def apply(session: ShellSession, text: str) -> None:
    """Restart with the corosync.conf `text`. If the node does not regain quorum, restore the previous file."""
    before, needs_maintenance = local_corosync.read_text(), _needs_maintenance(session)
    if needs_maintenance:
        session.warning("enabling maintenance mode: if this command fails, run 'crm maintenance off' afterwards")
        set_property(session.backend, "maintenance-mode", "true")
        wait_until_idle(session)
    session.info("restarting the cluster")
    with clean_exit_on_signal():
        try:
            _restart(session, text)
        except BaseException:
            session.warning("restoring the previous corosync.conf: run 'journalctl -u corosync-qdevice' for the cause")
            _restart(session, before)
            raise
    if needs_maintenance:
        wait_until_idle(session)
        set_property(session.backend, "maintenance-mode", "false")


def _needs_maintenance(session: ShellSession) -> bool:
    """Return whether a restart would stop a resource other than a fence device."""
    cib = session.read_cib()
    devices = {each.get("id") for each in cib.iter("primitive") if each.get("class") == "stonith"}
    is_used = any(base_name(name) not in devices for name in running_on(cib, local_node_name()))
    return is_used and not cluster_options(session.backend.parsed()).maintenance_mode


def _restart(session: ShellSession, text: str) -> None:
    node_service_control.stop()
    service_control.stop()
    local_corosync.write_text(text)
    node_service_control.start()
    service_control.sync_qdevice()
    session.backend = live_backend(user=session.preference("user") or None)
    wait_until_it_runs(session.backend)
