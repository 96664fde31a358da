"""The arguments of `crm cluster remove`."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.setup.unattended_setup import IF_NEEDED
from manage.common.option_parser import Parsed
from manage.nodes.joining.machine_setup import reject_on_remote_node
from manage.nodes.setup.machine_state import SetupResult
from manage.nodes.setup.removal import remove_nodes
from manage.stack.procedures import qdevice_setup

_USAGE = (
    "remove [-F|--force] [-y|--yes] [-q|--quiet] [-c|--cluster-node] [--if-needed] [--powered-off] [--qdevice] [NODE…]"
)
"""-c is crmsh's option for naming the node, accepted for compatibility."""
_DEVICE = "--qdevice"
_POWERED_OFF = "--powered-off"


def remove(session: ShellSession, arguments: list[str]) -> None:
    """Remove nodes from the cluster permanently."""
    reject_on_remote_node("remove")
    given = parse_options(_USAGE, [word.removeprefix("--cluster-node=") for word in arguments])
    before = session.agree, session.force, session.quiet
    session.quiet |= given.has("--quiet")
    try:
        _remove_named(session, given)
    finally:
        session.agree, session.force, session.quiet = before


def _remove_named(session: ShellSession, given: Parsed) -> None:
    is_off = given.has(_POWERED_OFF)
    force = session.force or given.has("--force")
    names = list(dict.fromkeys(given.words))
    if given.has(_DEVICE):
        if names:
            raise CommandError(f"remove: {_DEVICE} takes no node")
        if given.has(IF_NEEDED) or is_off:
            raise CommandError(f"remove: {_POWERED_OFF if is_off else IF_NEEDED} applies only to nodes")
        qdevice_setup.remove(session, agreed=force or given.has("--yes"))
        session.report(SetupResult("changed"))
        return
    if not names or not all(map(str.strip, names)):
        raise CommandError("remove: no node was given; usage: remove [-F] [-y] NODE…")
    session.force, session.agree = force, session.agree or given.has("--yes")
    session.report(remove_nodes(session, names, if_needed=given.has(IF_NEEDED), is_off=is_off))
