"""The arguments of `crm cluster remove`."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import YES, CommandError, ShellSession
from crmsh.levels.framework.confirmations import FORCE
from crmsh.levels.setup.setup_options import QUIET
from crmsh.levels.setup.unattended_setup import IF_NEEDED
from host.joining.machine_setup import reject_on_remote_node
from host.setup.machine_state import SetupResult
from host.setup.removal import remove_nodes
from host.stack import qdevice_setup

_NAMES_FOLLOW = ("-c", "--cluster-node")
"""crmsh's option for naming the node, accepted for compatibility."""
_DEVICE = "--qdevice"
_POWERED_OFF = "--powered-off"


def remove(session: ShellSession, arguments: list[str]) -> None:
    """Remove nodes from the cluster permanently."""
    reject_on_remote_node("remove")
    before = session.agree, session.force, session.quiet
    session.quiet |= any(word in QUIET for word in arguments)
    try:
        _remove_named(session, [word.removeprefix("--cluster-node=") for word in arguments if word not in QUIET])
    finally:
        session.agree, session.force, session.quiet = before


def _remove_named(session: ShellSession, arguments: list[str]) -> None:
    options = [word for word in arguments if word.startswith("-")]
    for option in options:
        if option not in (*FORCE, *YES, *_NAMES_FOLLOW, _DEVICE, IF_NEEDED, _POWERED_OFF):
            expected = "-F, -y, --if-needed, --powered-off or --qdevice"
            raise CommandError(f"remove: unknown option '{option}': expected {expected}")
    is_off = _POWERED_OFF in options
    force = session.force or any(option in FORCE for option in options)
    names = list(dict.fromkeys(word for word in arguments if word not in options))
    if _DEVICE in options:
        if names:
            raise CommandError(f"remove: {_DEVICE} takes no node")
        if IF_NEEDED in options or is_off:
            raise CommandError(f"remove: {_POWERED_OFF if is_off else IF_NEEDED} applies only to nodes")
        qdevice_setup.remove(session, agreed=force or any(option in YES for option in options))
        session.report(SetupResult("changed"))
        return
    if not names or not all(map(str.strip, names)):
        raise CommandError("remove: no node was given; usage: remove [-F] [-y] NODE…")
    session.force, session.agree = force, session.agree or any(option in YES for option in options)
    session.report(remove_nodes(session, names, if_needed=IF_NEEDED in options, is_off=is_off))
