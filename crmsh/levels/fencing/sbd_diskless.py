"""Turns watchdog fencing, which replaces diskless SBD, on and off in a cluster that runs no resources."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from cib.configuration import cluster_options
from crmd.client import Client, ClientError
from crmsh.invocation.cib_selection import live_backend
from crmsh.levels.fencing import sbd_live
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from crmsh.levels.operation import cluster_restart
from heartbeat.config.ha_cf_editing import watchdog_of, with_watchdog
from host.restarting.cluster_facts import member_trials
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from manage.actions.edit_configuration import edit
from manage.actions.editing_node_files import change_file
from manage.actions.run_on_nodes import is_local_node, run_on
from manage.actions.sbd_fence_devices import set_option
from manage.actions.shared_disks import TIMEOUT_S, outputs

PROPERTY = "fencing-watchdog-timeout"
_RESTART_S_MAX = 300.0
_POLL_S = 1.0


def _ha_cf() -> str:
    return str(NodeDirectories.from_environment().config / "ha.cf")


def configured_watchdogs(nodes: Sequence[str]) -> dict[str, str]:
    """Return the watchdog in each node's ha.cf, or an empty string for a node without one. Raises Failure."""
    texts = outputs(nodes, ["sh", "-c", '[ ! -e "$1" ] || cat "$1"', "sh", _ha_cf()], "read ha.cf")
    return {node: watchdog_of(text) for node, text in texts.items()}


def check_restart(session: ShellSession, nodes: Sequence[str]) -> None:
    """Raise CommandError if restarting the nodes one at a time would interrupt a resource or is unsafe."""
    if running := sbd_live.running_resources(session):
        raise CommandError(
            f"changing the watchdog in ha.cf restarts every node, and resources such as {running[0]} are running",
            ("  Stop the resources, or change one node at a time as described in 'crm help manual sbd'.",),
        )
    for node in nodes:
        cluster_restart.check(session, [node])


def unarmed_nodes(session: ShellSession, nodes: Sequence[str]) -> list[str]:
    """Return the nodes that do not report a watchdog that is certain to reset them."""
    trials = member_trials(session.backend.client()).items()
    armed = {node for node, trial in trials if trial.now and trial.now.watchdog and trial.now.watchdog.timeout_ms}
    return [node for node in nodes if node not in armed]


def enable(session: ShellSession, nodes: Sequence[str]) -> None:
    """Enable watchdog fencing. Raise CommandError if a node's watchdog is not armed."""
    if unarmed := unarmed_nodes(session, nodes):
        text = f"watchdog fencing was not enabled, because the watchdog cannot reset {', '.join(unarmed)}"
        raise CommandError(f"{text}: run 'heartbeat status' there, and see the log for the reason")
    if not cluster_options(session.backend.parsed()).watchdog_timeout_ms:
        edit(session.backend, lambda copy: set_option(copy, PROPERTY, "-1"))
    if not cluster_options(session.backend.parsed()).stonith_enabled:
        edit(session.backend, lambda copy: set_option(copy, "stonith-enabled", "true"))


def disable(session: ShellSession, nodes: Sequence[str]) -> None:
    """Disable watchdog fencing and release the watchdog devices."""
    edit(session.backend, lambda copy: set_option(copy, PROPERTY, "0"))
    wait_until_idle(session)
    use_watchdogs(session, dict.fromkeys(nodes, ""))


def use_watchdogs(session: ShellSession, devices: dict[str, str]) -> None:
    """Set each node's watchdog in ha.cf, and restart the nodes one at a time. An empty path removes the directive."""
    for node in sorted(devices, key=is_local_node):
        if problems := change_file([node], _ha_cf(), partial(with_watchdog, device=devices[node])):
            raise CommandError(f"ha.cf could not be updated on {node}: {problems[node]}")
        session.info(f"restarting the cluster software on {node}")
        _restart(node)
        session.backend = live_backend(user=session.preference("user") or None)
        wait_until_idle(session)


def _restart(node: str) -> None:
    before, deadline = _incarnation(node), time.monotonic() + _RESTART_S_MAX
    # The restart can end the connection before the command's result arrives.
    run_on([node], ["systemctl", "--no-block", "restart", "heartbeat"], TIMEOUT_S)
    while _incarnation(node) in (before, None):
        if time.monotonic() > deadline:
            text = f"{node} did not rejoin within {_RESTART_S_MAX:.0f} s: run 'systemctl status heartbeat' there"
            raise CommandError(text, rc=exit_codes.TIMEOUT)
        time.sleep(_POLL_S)


def _incarnation(node: str) -> int | None:
    """Return a number that changes when the node restarts, or None while the node is not a working member."""
    with suppress(ClientError), Client.connect() as client:
        view, trial = client.messaging().view, member_trials(client).get(node)
        if view and trial and trial.now:
            return next((member.generation for member in view.members if member.name == node), None)
    return None
