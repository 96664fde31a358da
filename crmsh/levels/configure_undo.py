"""`crm configure undo`, `redo` and `checkpoints`: revert edits or restore an earlier configuration."""

from __future__ import annotations

from cib.disk.archive_listing import ArchivedCib
from crmsh.levels.framework import CommandError, ShellSession
from ipc.digits import is_number
from ipc.directories import NodeDirectories
from manage.configuration.versions import checkpoints as checkpoints_of
from manage.configuration.versions import kept_versions, take_version

CHECKPOINTS_SHOWN = 21
"""The number of versions that `checkpoints` compares."""


def undo(session: ShellSession, arguments: list[str]) -> None:
    """Undo the last change to the working copy or, if nothing is pending, the last commit."""
    line = session.copy.undo()
    if line:
        session.info(f"undone: {line}")
    elif session.backend.live and not session.copy.changed:
        _take(session, _versions()[1])
    else:
        raise CommandError("nothing was changed that could be undone")


def redo(session: ShellSession, arguments: list[str]) -> None:
    """Reapply the last change that was undone."""
    line = session.copy.redo()
    if not line:
        raise CommandError("nothing was undone that could be done again")
    session.info(f"done again: {line}")


def checkpoints(session: ShellSession, arguments: list[str]) -> None:
    """List the earlier committed versions, or load one into the working copy."""
    versions = _versions()
    if arguments:
        if not is_number(arguments[0]) or not 0 < int(arguments[0]) < len(versions):
            raise CommandError(f"there is no checkpoint '{arguments[0]}': 'checkpoints' lists them by their numbers")
        _take(session, versions[int(arguments[0])])
        return
    for each in checkpoints_of(versions[:CHECKPOINTS_SHOWN]):
        listed = ", ".join(each.changed[:6]) + (", …" if len(each.changed) > 6 else "")
        written = f", in force since {each.written}" if each.written else ""
        session.out(f"{each.number:>3}  version {each.version}{written}; then changed: {listed or 'its head'}")
    session.info(
        "'checkpoints NUMBER' makes one the working copy, 'diff' shows what that changes, 'commit' restores it"
    )


def _versions() -> tuple[ArchivedCib, ...]:
    return kept_versions(NodeDirectories.from_environment().cib)


def _take(session: ShellSession, version: ArchivedCib) -> None:
    take_version(session.copy, version)
    session.info(
        f"the working copy is that of version {version.version}: 'diff' shows what it changes, 'commit' restores it"
    )
