"""Makes other machines join a new cluster, by running `crm cluster join` on them over ssh."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ipc.system.node_name import local_node_name
from manage.nodes.joining.host_facts import is_this_machine
from manage.nodes.joining.invitation_control import VALID_MIN_OVER_SSH, invite
from manage.nodes.remote_execution.ssh_logins import Login, SshLogins
from manage.nodes.setup.machine_state import remote_setup
from manage.procedures.procedure import ProcedureContext, ProcedureError

_JOIN_S = 3600.0


def check(context: ProcedureContext, logins: SshLogins, wanted: Sequence[Login]) -> dict[str, Login]:
    """Check that the machines are reachable and free to join. Return their logins by node name."""
    found: dict[str, Login] = {}
    for login in wanted:
        if is_this_machine(login.host):
            continue
        setup = remote_setup(logins, login)
        if setup.node in (*found, local_node_name()):
            raise ProcedureError(f"-N '{login.host}': the host name {setup.node} occurs twice: expected unique names")
        if setup.state in ("running", "remote"):
            raise ProcedureError(f"{login.host} belongs to another cluster: run 'crm cluster leave' there first")
        if setup.state == "stopped" and not context.force:
            raise ProcedureError(f"{login.host} belongs to a stopped cluster: use -F to move its files aside")
        found[setup.node] = login
    if found and not (context.dry_run or context.approves(f"Also set up the cluster on {', '.join(found)}?")):
        raise ProcedureError("the cluster was not created: confirm the other nodes at the prompt, or use -y")
    return found


def join_all(
    context: ProcedureContext, logins: SshLogins, nodes: Mapping[str, Login], address: str, *, firewalld: bool
) -> None:
    """Join the machines one at a time. `address` is this node's address on the first link."""
    script = f"pacekeeper crm cluster join -y -q --token-file -{' -F' * context.force}{' --firewalld' * firewalld}"
    for position, (name, login) in enumerate(nodes.items()):
        context.info(f"adding {name}")
        # On standard input, the token is hidden from the process list.
        ran = logins.run(login, script, given=invite(address, VALID_MIN_OVER_SSH, name).encode(), timeout_s=_JOIN_S)
        if ran.code:
            remedy = f"run 'crm cluster join -c {local_node_name()}' on {', '.join(list(nodes)[position:])}"
            details = tuple(f"  {name}: {line}" for line in ran.err.splitlines())
            raise ProcedureError(f"the join of {name} failed: fix the cause, then {remedy}", details)
        for line in ran.err.splitlines():
            context.warning(f"{name}: {line.removeprefix('WARNING: ')}")
