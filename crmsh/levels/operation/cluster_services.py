"""`crm cluster start`, `stop`, `restart`, `enable`, `disable` and `run`."""

from __future__ import annotations

import sys
from functools import partial
from pathlib import Path

from msgspec import Struct

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.confirmations import with_confirmation_flags
from manage.nodes.remote_execution.run_on_nodes import NodeResult
from manage.nodes.restarting.cluster_services import ClusterServices, all_nodes
lazy from manage.health.failover_readiness.planned import check_handover_before_stop


class NodeResults(Struct, frozen=True):
    """The results of the commands that ran on the nodes."""

    nodes: list[NodeResult]


def start(session: ShellSession, arguments: list[str]) -> None:
    """Start the cluster software."""
    _services(session).start_or_stop("start", selected_nodes(session, arguments))


@with_confirmation_flags
def stop(session: ShellSession, arguments: list[str]) -> None:
    """Stop the cluster software if that is safe."""
    nodes = selected_nodes(session, arguments)
    if not session.force:
        check_handover_before_stop(nodes)
    _services(session).start_or_stop("stop", nodes)


@with_confirmation_flags
def restart(session: ShellSession, arguments: list[str]) -> None:
    """Restart the cluster software if that is safe."""
    _services(session).restart(selected_nodes(session, arguments))


def enable(session: ShellSession, arguments: list[str]) -> None:
    """Start the cluster software at boot."""
    _services(session).set_boot("enable", selected_nodes(session, arguments))


def disable(session: ShellSession, arguments: list[str]) -> None:
    """Do not start the cluster software at boot."""
    _services(session).set_boot("disable", selected_nodes(session, arguments))


def run_command(session: ShellSession, arguments: list[str]) -> None:
    """Run a command line on nodes."""
    by_ssh = arguments[0] == "--ssh" and len(arguments) > 1
    line, *nodes = arguments[by_ssh:]
    _services(session).run(selected_nodes(session, nodes or ["--all"]), ["sh", "-c", line], by_ssh=by_ssh)


def selected_nodes(session: ShellSession, arguments: list[str]) -> list[str]:
    """Return the named nodes, or all cluster nodes for `--all`."""
    return all_nodes(session) if arguments == ["--all"] else arguments


def _services(session: ShellSession) -> ClusterServices:
    return ClusterServices(session, partial(_print_results, session), session.out, Path(sys.argv[0]))


def _print_results(session: ShellSession, results: list[NodeResult]) -> None:
    for ran in results:
        text = "\n".join(f"{ran.node}: {line}" for line in ran.out.splitlines())
        session.report(NodeResults([ran]), text, append=True)
        if ran.code:
            why = ran.err.strip() or f"exit code {ran.code}"
            session.error(f"{ran.node}: {why if ran.reached else f'unreachable: {why}'}")
        elif not ran.out.strip():
            session.out(f"{ran.node}: done")
