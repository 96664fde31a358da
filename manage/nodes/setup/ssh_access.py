"""Lets root use ssh between nodes without a prompt."""

from __future__ import annotations

from collections.abc import Sequence

from cib.configuration import voters
from ipc.system.node_name import local_node_name
from manage.nodes.remote_execution.run_on_nodes import NodeResult, command_error_text, run_on
from manage.nodes.remote_execution.ssh_keys import RunScript, exchange_keys, revoke_key
from manage.nodes.remote_execution.ssh_logins import STEP_S, Login, SshLogins
from manage.nodes.setup.machine_state import machine_setup, remote_setup
from manage.procedures.procedure import ProcedureContext, ProcedureError


def set_up_cluster(context: ProcedureContext) -> None:
    """Exchange keys between the nodes of the running cluster. Without a running cluster, prepare only this machine."""
    nodes = machine_setup(context.backend).nodes_to_set_up
    _exchange(context, nodes, _run_on(nodes))


def revoke_access(context: ProcedureContext, name: str) -> None:
    """Delete the key of a node that is being removed from `authorized_keys` on the other nodes."""
    others = [node for node in voters(context.backend.parsed()) if node != name]
    for ran in revoke_key(_run_on(others), name) if context.backend.live else ():
        if ran.code:
            context.warning(
                f"cannot revoke the ssh key of {name} on {ran.node}: {command_error_text(ran)}. "
                "If root's authorized_keys on that node lists the key, delete it"
            )


def _run_on(nodes: Sequence[str]) -> RunScript:
    return lambda script, *arguments: run_on(nodes, ["sh", "-c", script, "sh", *arguments], STEP_S)


def set_up_with(context: ProcedureContext, logins: SshLogins, first: Login, *, whole_cluster: bool) -> None:
    """Exchange keys with the machine `first` and, with `whole_cluster`, with the other nodes of its cluster."""
    here, others = local_node_name(), [first]
    if whole_cluster:
        setup = remote_setup(logins, first)
        others += [Login(node, first.user) for node in setup.nodes if node not in (here, setup.node)]

    def run(script: str, *arguments: str) -> list[NodeResult]:
        remote = [logins.run(login, script, *arguments) for login in others]
        return [*remote, *_run_on([here])(script, *arguments)]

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
