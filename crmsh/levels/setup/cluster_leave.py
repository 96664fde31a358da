"""`crm cluster leave`, which removes this node, and `crm cluster address`, which updates a node's address."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import with_confirmation_flags
from heartbeat.config.ha_cf_values import BadValue, host
from manage.nodes.joining.machine_setup import runs_on_remote_node
from manage.nodes.setup.leave import leave_as_member
from manage.nodes.setup.remote_nodes import leave_as_remote
from manage.stack.procedures.links import change_address


@with_confirmation_flags
def leave(session: ShellSession, arguments: list[str]) -> None:
    """Remove this node from the cluster permanently."""
    if arguments:
        raise CommandError(
            f"leave: unexpected argument '{arguments[0]}': expected -y or -F; the command removes only the local node"
        )
    if runs_on_remote_node():
        leave_as_remote(session)
    else:
        leave_as_member(session, force=session.force)


def address(session: ShellSession, arguments: list[str]) -> None:
    """Update a node's address on all members."""
    try:
        old, new = map(host, arguments)
    except BadValue as error:
        raise CommandError(f"address: '{error.value}': expected {error.expected}") from None
    change_address(session, old, new)
