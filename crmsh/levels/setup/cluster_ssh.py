"""The stages `init ssh`, `join ssh` and `join ssh_merge`, which let root use ssh between nodes without a prompt."""

from __future__ import annotations

from collections.abc import Sequence

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.operation.cluster_info import machine_setup
from crmsh.levels.setup.cluster_init_nodes import remote_setup
from crmsh.levels.setup.setup_options import converted
from ipc.system.node_name import local_node_name
from manage.actions.run_on_nodes import NodeResult, run_on
from manage.actions.ssh_keys import RunScript, exchange_keys
from manage.actions.ssh_logins import STEP_S, Login, SshLogins, parse_login


def init(session: ShellSession) -> None:
    """Exchange keys between the nodes of the running cluster. Without a running cluster, prepare only this machine."""
    setup = machine_setup(session.backend)
    nodes = setup.nodes if setup.state == "running" and setup.nodes else (setup.node,)
    _exchange(session, nodes, lambda script, *arguments: run_on(nodes, ["sh", "-c", script, "sh", *arguments], STEP_S))


def join(session: ShellSession, logins: SshLogins, host: str, *, whole_cluster: bool) -> None:
    """Exchange keys with `[USER@]HOST` and, with `whole_cluster`, with the other nodes of its cluster."""
    if not host:
        raise CommandError("join: this stage exchanges ssh keys with a cluster node: specify the node with -c HOST")
    here, first = local_node_name(), converted("-c", host, parse_login)
    others = [first]
    if whole_cluster:
        setup = remote_setup(logins, first)
        others += [Login(node, first.user) for node in setup.nodes if node not in (here, setup.node)]

    def run(script: str, *arguments: str) -> list[NodeResult]:
        remote = [logins.run(login, script, *arguments) for login in others]
        return [*remote, *run_on([here], ["sh", "-c", script, "sh", *arguments], STEP_S)]

    _exchange(session, [here, *(login.host for login in others)], run)


def _exchange(session: ShellSession, nodes: Sequence[str], run: RunScript) -> None:
    names = ", ".join(nodes)
    if session.dry_run:
        session.info(f"root's ssh keys would be installed on {names}")
    elif session.confirm(f"Allow root to log in without a password from and to {names}?"):
        exchange_keys(run)
        session.info(f"root's ssh keys are installed on {names}")
    else:
        raise CommandError("no ssh key was installed: confirm at the prompt, or use -y")
