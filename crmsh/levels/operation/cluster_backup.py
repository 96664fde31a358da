"""`crm cluster backup`, which runs on one node, and `crm cluster restore`, which runs on each node."""

from __future__ import annotations

import os
from pathlib import Path

from crmsh.levels.framework.command_framework import DRY_RUN_OPTIONS, CommandError, ShellSession
from crmsh.levels.framework.confirmations import require_live_cib, with_confirmation_flags
from crmsh.levels.framework.json_documents import Files
from crmsh.levels.setup import console_service
from crmsh.levels.setup.setup_options import NODE_NAME, converted
from heartbeat.config.ha_cf_values import node_name
from host.backups import procedures
from host.backups.restore_plan import is_address
from host.joining.machine_setup import reject_on_remote_node
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import chosen_node_name, local_node_name


@with_confirmation_flags
def backup(session: ShellSession, arguments: list[str]) -> None:
    """Write everything needed to rebuild the cluster to one archive."""
    reject_on_remote_node("backup")
    path, more, is_trial = _parse_arguments(session, arguments, "backup FILE")
    if more:
        raise CommandError(f"backup: unexpected argument '{more[0]}': usage: backup FILE")
    paths = procedures.back_up(session, path, is_trial=is_trial)
    if is_trial:
        session.report(Files(paths), "\n".join(paths))


@with_confirmation_flags
def restore(session: ShellSession, arguments: list[str]) -> None:
    """Restore this machine from a backup, as the node with the same name."""
    name, words, rest = local_node_name(), iter(arguments), []
    for word in words:
        option, equals, value = word.partition("=")
        if option in NODE_NAME.names:
            name = converted(option, value if equals else next(words, ""), node_name)
        else:
            rest.append(word)
    with chosen_node_name(name):
        _restore(session, rest)


def _restore(session: ShellSession, arguments: list[str]) -> None:
    path, more, is_trial = _parse_arguments(session, arguments, "restore [-y] FILE [OLD=NEW…]")
    console = procedures.restore(session, path, _parse_address_changes(more), is_trial=is_trial)
    if is_trial:
        session.out(f"{local_node_name()} can be restored from this backup; nothing was restored")
    elif console is not None:
        console_service.print_enabled(session, console)


def _parse_arguments(session: ShellSession, arguments: list[str], usage: str) -> tuple[Path, list[str], bool]:
    """Parse the arguments. Return the backup path, the remaining arguments, and whether this is a dry run."""
    require_live_cib(session)
    words = [word for word in arguments if word not in DRY_RUN_OPTIONS]
    unknown = [word for word in words if word.startswith("-")]
    if unknown or not words:
        raise CommandError(f"{f'unknown option {unknown[0]!r}' if unknown else 'the file is missing'}: usage: {usage}")
    if os.geteuid() != 0 and not os.access(NodeDirectories.from_environment().state, os.W_OK):
        raise CommandError(
            "only root can create or restore a backup, because it contains the cluster's keys",
            rc=exit_codes.NO_PERMISSION,
        )
    return Path(words[0]).expanduser(), words[1:], session.dry_run or len(words) < len(arguments)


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
