"""`crm cluster init -N`: make other machines join the new cluster, by running `join` on them over ssh."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.operation.cluster_info import MachineSetup
from crmsh.levels.setup.setup_options import converted
from host.joining.host_facts import is_this_machine
from host.joining.invitation_control import VALID_MIN_OVER_SSH, invite
from ipc.system.node_name import local_node_name
from manage.actions.ssh_logins import Login, SshLogins, parse_login

_JOIN_S = 3600.0


def remote_setup(logins: SshLogins, login: Login) -> MachineSetup:
    """Return the result of `crm cluster info` on another machine."""
    answer = logins.output(login, "run this version of Pacekeeper", "pacekeeper crm --json cluster info")
    try:
        return msgspec.json.decode(answer, type=MachineSetup)
    except msgspec.DecodeError as error:
        raise CommandError(f"{login.host}: unexpected output of 'crm cluster info': {error}") from None


def check(session: ShellSession, logins: SshLogins, values: Sequence[str]) -> dict[str, Login]:
    """Check that the machines are reachable and free to join. Return their logins by node name."""
    wanted = [converted("-N", word, parse_login) for value in values for word in value.replace(";", " ").split()]
    found: dict[str, Login] = {}
    for login in wanted:
        if is_this_machine(login.host):
            continue
        setup = remote_setup(logins, login)
        if setup.node in (*found, local_node_name()):
            raise CommandError(f"-N '{login.host}': the host name {setup.node} occurs twice: expected unique names")
        if setup.state in ("running", "remote"):
            raise CommandError(f"{login.host} belongs to another cluster: run 'crm cluster leave' there first")
        if setup.state == "stopped" and not session.force:
            raise CommandError(f"{login.host} belongs to a stopped cluster: use -F to move its files aside")
        found[setup.node] = login
    if found and not (session.dry_run or session.confirm(f"Also set up the cluster on {', '.join(found)}?")):
        raise CommandError("the cluster was not created: confirm the other nodes at the prompt, or use -y")
    return found


def join_all(
    session: ShellSession, logins: SshLogins, nodes: Mapping[str, Login], address: str, *, firewalld: bool
) -> None:
    """Join the machines one at a time. `address` is this node's address on the first link."""
    script = f"pacekeeper crm cluster join -y -q --token-file -{' -F' * session.force}{' --firewalld' * firewalld}"
    for position, (name, login) in enumerate(nodes.items()):
        session.info(f"adding {name}")
        # On standard input, the token is hidden from the process list.
        ran = logins.run(login, script, given=invite(address, VALID_MIN_OVER_SSH, name).encode(), timeout_s=_JOIN_S)
        if ran.code:
            remedy = f"run 'crm cluster join -c {local_node_name()}' on {', '.join(list(nodes)[position:])}"
            details = tuple(f"  {name}: {line}" for line in ran.err.splitlines())
            raise CommandError(f"the join of {name} failed: fix the cause, then {remedy}", details)
        for line in ran.err.splitlines():
            session.warning(f"{name}: {line.removeprefix('WARNING: ')}")
