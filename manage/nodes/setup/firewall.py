"""Allows cluster traffic in firewalld's default zone."""

from __future__ import annotations

import shutil

from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.nodes.joining import firewalld
from manage.nodes.remote_execution.run_on_nodes import command_error_text, run_on
from manage.nodes.setup.machine_state import machine_setup
from manage.procedures.procedure import ProcedureContext, ProcedureError
from manage.stack.corosync import local_corosync

_OWN, _COROSYNC = "pacekeeper", "high-availability"
_COMMAND_S = 120.0


def open_ports(context: ProcedureContext, engine: str = "") -> None:
    """Enable the cluster's firewalld services on all nodes, or on this machine if the cluster is not running.

    `engine` is the stack of a cluster that is about to be created.
    """
    setup = machine_setup(context.backend)
    nodes = setup.nodes_to_set_up
    engine = engine or setup.engine
    with_corosync = engine == "corosync" if engine else local_corosync.is_installed()
    services = [_OWN, _COROSYNC] if with_corosync else [_OWN]
    if context.dry_run:
        context.info(f"firewalld would allow {' and '.join(services)} on {', '.join(nodes)}")
        return
    failed, record = [], str(NodeDirectories.from_environment().config / firewalld.RECORD)
    for ran in run_on(nodes, ["sh", "-c", firewalld.OPEN, "sh", record, *services], _COMMAND_S):
        if ran.code == firewalld.NOT_INSTALLED:
            context.warning(f"{ran.node}: firewalld is not installed, so no port was opened")
        elif ran.code:
            failed.append(f"  {ran.node}: {command_error_text(ran)}")
        else:
            context.info(f"{ran.node}: firewalld allows {' and '.join(services)} in its default zone")
    if failed:
        raise ProcedureError("cannot configure firewalld", tuple(failed))


def warn_if_closed(context: ProcedureContext) -> None:
    """Explain how to open the ports if firewalld is running. crmsh would open them without being asked."""
    if shutil.which("firewall-cmd"):
        (ran,) = run_on([local_node_name()], ["firewall-cmd", f"--query-service={_OWN}"], _COMMAND_S)
        if ran.code in (1, 101):  # The service is not enabled, or its definition is not loaded.
            context.warning(
                "firewalld may block cluster traffic: use --firewalld, or run 'crm cluster init firewalld' on each node"
            )
