"""`crm configure undo`, `redo` and `checkpoints`: revert edits or restore an earlier configuration."""

from __future__ import annotations

from msgspec import Struct

from cib.disk.archived_versions import ArchivedCib
from cib.tree.xml import clone
from crmsh.levels.configuration.configure_commit import commit_implicitly
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.dry_run import run_dry
from ipc.files.node_directories import NodeDirectories
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.configuration.versions.archived_versions import (
    Checkpoint,
    last_archived_change,
    load_version,
    read_archived_versions,
)
from manage.configuration.versions.archived_versions import checkpoints as checkpoints_of
from manage.configuration.versions.recorded_changes import RecordedChange
from manage.configuration.versions.undo import ReportingProgress, description_of, undo_change, undo_edit, way_back

CHECKPOINTS_SHOWN = 21
"""The number of versions that `checkpoints` compares."""


class Checkpoints(Struct, frozen=True):
    """The earlier configuration versions, newest first."""

    checkpoints: list[Checkpoint]


def undo(session: ShellSession, arguments: list[str]) -> None:
    """Undo the last change to the working copy or, if nothing is pending, the last recorded change."""
    while not (line := session.copy.undo()) and (earlier := session.copy.earlier) is not None:
        earlier.later = session.copy
        session.restore_copy(earlier)
    if line:
        session.info(f"undone: {line}")
    elif session.backend.live and not session.copy.changed:
        _undo_recorded_change(session)
    else:
        raise CommandError("there is nothing to undo")


def _undo_recorded_change(session: ShellSession) -> None:
    if session.interactive:
        session.require_no_changes()
    try:
        change = last_archived_change(session.backend, NodeDirectories.from_environment().cib)
    except Failure as error:
        raise CommandError(f"nothing was undone: {error.text}", error.details) from None
    session.drop_copy()
    edit, warnings = undo_edit(change, session.copy.base)
    for warning in warnings:
        session.warning(warning)
    what = f"the change '{description_of(change)}'"
    if origin := way_back(change, session.copy.base):
        _undo_move(session, change, origin)
    else:
        session.copy.replace_configuration(clone(edit.root))
        session.copy.document.set_attributes(session.copy.cib, edit.cib.items())
        # The last change may be another administrator's, so the removal of a running resource still needs consent.
        session.copy.intent = edit.intent
        if not _commit_or_keep(session, f"Undo {what}?", f"the configuration without {what}"):
            return
    if not session.dry_run:
        session.info(f"{what} was undone")


def _undo_move(session: ShellSession, change: RecordedChange, origin: str) -> None:
    """Undo a move at once, because a working copy cannot hold the steps of a move."""

    def run() -> None:
        undo_change(session.backend, change, dialogue=ReportingProgress(session.info), force=session.force)

    if session.dry_run:
        run_dry(session, run, cumulative=True)
    elif session.confirm(f"Move {change.intent.moved} back to {origin} now?", default=True):
        run()
    else:
        raise CommandError("nothing was undone")
    session.drop_copy()


def redo(session: ShellSession, arguments: list[str]) -> None:
    """Reapply the last change that was undone."""
    while not (line := session.copy.redo()) and session.copy.later is not None:
        session.restore_copy(session.copy.later)
    if not line:
        raise CommandError("there is nothing to redo")
    session.info(f"redone: {line}")


def checkpoints(session: ShellSession, arguments: list[str]) -> None:
    """List the earlier committed versions, or load one into the working copy."""
    versions = _versions(session)
    if arguments:
        if not is_number(arguments[0]) or not 0 < int(arguments[0]) < len(versions):
            raise CommandError(f"there is no checkpoint '{arguments[0]}': run 'checkpoints' to list them")
        _load_version(session, versions[int(arguments[0])])
        return
    found, lines = checkpoints_of(versions if session.json else versions[:CHECKPOINTS_SHOWN]), []
    for each in found:
        listed = ", ".join(each.changed[:6]) + (", …" if len(each.changed) > 6 else "")
        written = f", committed {each.written}" if each.written else ""
        lines.append(
            f"{each.number:>3}  version {each.version}{written}; the next commit changed: {listed or 'the CIB header'}"
        )
    session.report(Checkpoints(found), "\n".join(lines))
    if session.by_line:
        session.info("'crm configure checkpoints NUMBER' restores a version at once. To preview it, add --dry-run")
    else:
        session.info("run 'checkpoints NUMBER' to load a version, 'diff' to review it, and 'commit' to restore it")


def _versions(session: ShellSession) -> tuple[ArchivedCib, ...]:
    current = session.backend.parsed().version.configuration if session.backend.live else None
    return read_archived_versions(NodeDirectories.from_environment().cib, current)


def _load_version(session: ShellSession, version: ArchivedCib) -> None:
    if session.interactive:
        session.require_no_changes()
    for warning in load_version(session.copy, version):
        session.warning(warning)
    session.print_notices()
    if not session.copy.changed:
        session.warning(
            f"nothing was restored: version {version.version} equals the current configuration, apart from values "
            "that the cluster maintains. Run 'crm configure checkpoints' to choose an earlier version"
        )
        return
    name = f"version {version.version}"
    session.copy.intent = f"rolled back to {name}"
    if _commit_or_keep(session, f"Restore {name}?", name) and not session.dry_run:
        session.info(f"{name} was restored")


def _commit_or_keep(session: ShellSession, question: str, content: str) -> bool:
    """Commit the working copy of a one-line command and return True. Otherwise explain how to commit `content`."""
    if session.by_line and not session.atomic:
        # A single command may be part of a script on a terminal, so it shows the review but enables no prompts.
        is_reviewed = session.interactive or (session.is_single and not session.json and session.out_stream.isatty())
        commit_implicitly(session, question if is_reviewed else "")
        return True
    session.needs_review = True
    advice = "run 'diff' to review it and 'commit' to restore it"
    outcome = advice if session.interactive else "it takes effect when the script commits or ends"
    session.info(f"{content} is now the working copy: {outcome}")
    return False
