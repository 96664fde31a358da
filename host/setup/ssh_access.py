"""Lets root use ssh between nodes without a prompt."""

from __future__ import annotations

from collections.abc import Sequence

from host.setup.machine_state import machine_setup, remote_setup
from ipc.system.node_name import local_node_name
from manage.actions.procedure import ProcedureContext, ProcedureError
from manage.actions.run_on_nodes import NodeResult, run_on
from manage.actions.ssh_keys import RunScript, exchange_keys
from manage.actions.ssh_logins import STEP_S, Login, SshLogins


def set_up_cluster(context: ProcedureContext) -> None:
    """Exchange keys between the nodes of the running cluster. Without a running cluster, prepare only this machine."""
    nodes = machine_setup(context.backend).nodes_to_set_up
    _exchange(context, nodes, lambda script, *arguments: run_on(nodes, ["sh", "-c", script, "sh", *arguments], STEP_S))


def set_up_with(context: ProcedureContext, logins: SshLogins, first: Login, *, whole_cluster: bool) -> None:
    """Exchange keys with the machine `first` and, with `whole_cluster`, with the other nodes of its cluster."""
    here, others = local_node_name(), [first]
    if whole_cluster:
        setup = remote_setup(logins, first)
        others += [Login(node, first.user) for node in setup.nodes if node not in (here, setup.node)]

    def run(script: str, *arguments: str) -> list[NodeResult]:
        remote = [logins.run(login, script, *arguments) for login in others]
        return [*remote, *run_on([here], ["sh", "-c", script, "sh", *arguments], STEP_S)]

    _exchange(context, [here, *(login.host for login in others)], run)


def _exchange(context: ProcedureContext, nodes: Sequence[str], run: RunScript) -> None:
    names = ", ".join(nodes)
    if context.dry_run:
        context.info(f"root's ssh keys would be installed on {names}")
    elif context.approves(f"Allow root to log in without a password from and to {names}?"):
        exchange_keys(run)
        context.info(f"root's ssh keys are installed on {names}")
    else:
        raise ProcedureError("no ssh key was installed: confirm at the prompt, or use -y")
