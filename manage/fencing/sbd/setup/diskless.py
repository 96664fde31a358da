"""Turns watchdog fencing, which replaces diskless SBD, on and off in a cluster that runs no resources."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from cib.configuration import cluster_options
from crmd.client import Client
from heartbeat.config.ha_cf_editing import watchdog_of, with_watchdog
from ipc.files.node_directories import NodeDirectories
from manage.configuration.change.edit_configuration import edit
from manage.fencing.sbd.inspection.sbd_fence_devices import set_option
from manage.fencing.sbd.setup import preconditions
from manage.nodes.file_transfer.editing_node_files import change_everywhere
from manage.nodes.joining.node_service_control import STOP_S_MAX, UNIT
from manage.nodes.remote_execution.run_on_nodes import is_local_node, run_everywhere, systemctl
from manage.nodes.restarting import preflight
from manage.nodes.restarting.cluster_facts import member_trials
from manage.nodes.restarting.node_restart import restart_and_wait
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    settle,
)

PROPERTY = "fencing-watchdog-timeout"


def _ha_cf() -> str:
    return str(NodeDirectories.from_environment().config / "ha.cf")


def configured_watchdogs(nodes: Sequence[str]) -> dict[str, str]:
    """Return the watchdog in each node's ha.cf, or an empty string for a node without one. Raises Failure."""
    texts = run_everywhere(nodes, ["sh", "-c", '[ ! -e "$1" ] || cat "$1"', "sh", _ha_cf()], "cannot read ha.cf")
    return {node: watchdog_of(text) for node, text in texts.items()}


def check_restart(context: ProcedureContext, nodes: Sequence[str]) -> None:
    """Raise ProcedureError if restarting the nodes one at a time would interrupt a resource or is unsafe."""
    if running := preconditions.running_resources(context):
        raise ProcedureError(
            f"changing the watchdog in ha.cf restarts every node, and resources such as {running[0]} are running",
            ("  Stop the resources, or change one node at a time as described in 'crm help manual sbd'.",),
        )
    for node in nodes:
        preflight.check(context, [node])


def unarmed_nodes(context: ProcedureContext, nodes: Sequence[str]) -> list[str]:
    """Return the nodes that do not report a watchdog that is certain to reset them."""
    trials = member_trials(context.backend.client()).items()
    armed = {node for node, trial in trials if trial.now and trial.now.watchdog and trial.now.watchdog.timeout_ms}
    return [node for node in nodes if node not in armed]


def enable(context: ProcedureContext, nodes: Sequence[str]) -> None:
    """Enable watchdog fencing. Raise ProcedureError if a node's watchdog is not armed."""
    # The cluster assumes that a lost node has reset itself. Without an armed watchdog, its resources could run twice.
    if unarmed := unarmed_nodes(context, nodes):
        text = f"watchdog fencing was not enabled, because the watchdog cannot reset {', '.join(unarmed)}"
        raise ProcedureError(f"{text}: run 'heartbeat status' there, and see the log for the reason")
    if not cluster_options(context.backend.parsed()).watchdog_timeout_ms:
        edit(context.backend, lambda copy: set_option(copy, PROPERTY, "-1"))
    if not cluster_options(context.backend.parsed()).stonith_enabled:
        edit(context.backend, lambda copy: set_option(copy, "stonith-enabled", "true"))


def disable(context: ProcedureContext, nodes: Sequence[str]) -> None:
    """Disable watchdog fencing and release the watchdog devices."""
    # The cluster must stop relying on the watchdogs before any node releases its device.
    edit(context.backend, lambda copy: set_option(copy, PROPERTY, "0"))
    settle(context)
    use_watchdogs(context, dict.fromkeys(nodes, ""))


def use_watchdogs(context: ProcedureContext, devices: dict[str, str]) -> None:
    """Set each node's watchdog in ha.cf, and restart the nodes one at a time. An empty path removes the directive."""
    for node in sorted(devices, key=is_local_node):
        change_everywhere([node], _ha_cf(), partial(with_watchdog, device=devices[node]))
        context.info(f"restarting the cluster software on {node}")
        restart_and_wait(context.backend, [node], partial(_restart, node), partial(_reports_its_state, node))
        settle(context)


def _restart(node: str) -> None:
    if is_local_node(node):
        systemctl([node], "restart", UNIT, timeout_s=STOP_S_MAX)
    else:  # The restart can end the connection before the command's result arrives.
        systemctl([node], "--no-block", "restart", UNIT, check=False)


def _reports_its_state(node: str, client: Client) -> bool:
    trial = member_trials(client).get(node)
    return trial is not None and trial.now is not None
