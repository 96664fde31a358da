"""`crm cluster backup`, which runs on one node, and `crm cluster restore`, which runs on each node."""

from __future__ import annotations

import os
from pathlib import Path

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.confirmations import require_live_cib, with_confirmation_flags
from crmsh.levels.framework.json_documents import Files
from crmsh.levels.setup import console_service
from crmsh.levels.setup.setup_options import converted
from heartbeat.config.ha_cf_values import node_name
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import chosen_node_name, local_node_name
from manage.backups import procedures
from manage.nodes.joining.machine_setup import reject_on_remote_node
from manage.stack.corosync.node_list import is_address


@with_confirmation_flags
def backup(session: ShellSession, arguments: list[str]) -> None:
    """Write everything needed to rebuild the cluster to one archive."""
    reject_on_remote_node("backup")
    given = parse_options("backup [--dry-run] FILE", arguments)
    _require_access(session)
    is_trial = session.dry_run or given.has("--dry-run")
    paths = procedures.back_up(session, Path(given.words[0]).expanduser(), is_trial=is_trial)
    if is_trial:
        session.report(Files(paths), "\n".join(paths))


@with_confirmation_flags
def restore(session: ShellSession, arguments: list[str]) -> None:
    """Restore this machine from a backup, as the node with the same name."""
    given = parse_options("restore [-y] [--dry-run] [--node-name NAME] FILE [OLD=NEW…]", arguments)
    name = converted("--node-name", given.get("--node-name"), node_name) if given.has("--node-name") else ""
    _require_access(session)
    path, moved = Path(given.words[0]).expanduser(), _parse_address_changes(given.words[1:])
    is_trial = session.dry_run or given.has("--dry-run")
    with chosen_node_name(name or local_node_name()):
        console = procedures.restore(session, path, moved, is_trial=is_trial)
        if is_trial:
            session.out(f"{local_node_name()} can be restored from this backup; nothing was restored")
        elif console is not None:
            console_service.print_enabled(session, console)


def _require_access(session: ShellSession) -> None:
    require_live_cib(session)
    if os.geteuid() != 0 and not os.access(NodeDirectories.from_environment().state, os.W_OK):
        raise CommandError(
            "only root can create or restore a backup, because it contains the cluster's keys",
            rc=exit_codes.NO_PERMISSION,
        )


def _parse_address_changes(words: list[str]) -> dict[str, str]:
    moved: dict[str, str] = {}
    for word in words:
        old, _, new = word.partition("=")
        if not (is_address(old) and is_address(new)):
            raise CommandError(f"restore: '{word}': expected a node's old and new address, such as 10.0.0.1=10.0.1.1")
        if old in moved or new in moved.values():
            raise CommandError(f"restore: '{word}': each address may be given only once")
        moved[old] = new
    return moved
