"""`crm configure recover`: list, load or discard the uncommitted changes of other sessions."""

from __future__ import annotations

import time

from msgspec import Struct

from crmsh.levels.configuration.configure_commit import changed_names, commit_implicitly
from crmsh.levels.framework.command_framework import CommandError, Completion, ShellSession
from crmsh.levels.framework.confirmations import is_attended
from crmsh.shell.autosave import store_of
from ipc.tool_error import Failure
from manage.configuration.editing.changed_objects import short_list
from manage.configuration.editing.saved_changes import SavedChanges


class RecoverableSessions(Struct, frozen=True):
    """The uncommitted changes of the user's other sessions, newest first."""

    sessions: list[SavedChanges]


def recover(session: ShellSession, arguments: list[str]) -> None:
    """List the saved changes, load those of one session, or discard them."""
    if not arguments:
        _list(session)
        return
    *verb, identifier = arguments
    if verb not in ([], ["discard"]):
        raise CommandError("usage: recover [[discard] ID]")
    if identifier not in _identifiers(session):
        raise CommandError(f"there are no saved changes '{identifier}': 'crm configure recover' lists them")
    is_obsolete = bool(verb) or _load(session, identifier)
    if is_obsolete and not session.dry_run:
        store_of(session).remove(identifier)
    if verb:
        session.info(f"the saved changes {identifier} {'would be' if session.dry_run else 'were'} discarded")


def complete(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    return [Completion(word) for word in (*_identifiers(session), *([] if before else ["discard"]))]


def _identifiers(session: ShellSession) -> list[str]:
    own = session.autosave.identifier if session.autosave else ""
    return [each for each in store_of(session).identifiers() if each != own]


def _list(session: ShellSession) -> None:
    found = []
    for identifier in _identifiers(session):
        try:
            found.append(store_of(session).summary(identifier))
        except Failure as error:
            session.warning(error.text)
    found.sort(key=lambda each: -each.saved_at)
    lines = (
        f"{each.id}  {time.strftime('%Y-%m-%d %H:%M', time.localtime(each.saved_at))}  pid {each.pid}  "
        f"{short_list(each.changed)}"
        for each in found
    )
    session.report(RecoverableSessions(found), "\n".join(lines))
    advice = "in 'crm configure', run 'recover ID' to continue editing, or 'recover discard ID'"
    session.info(advice if found else "no other session has uncommitted changes")


def _load(session: ShellSession, identifier: str) -> bool:
    """Load saved changes, and commit them unless the user is editing. Return whether their file is now redundant."""
    session.require_no_changes()
    found = store_of(session).recover(identifier, session.read_cib())
    if found.omissions and not (is_attended(session) or session.force or session.agree):
        text = "not committed: the saved changes are incomplete. Recover them on a terminal, or use 'crm -y'"
        raise CommandError(text, tuple(f"  {each}" for each in found.omissions))
    found.copy.is_running = session.is_running
    session.restore_copy(found.copy)
    session.omissions, session.needs_review = found.omissions, True
    is_editing = is_attended(session) and not session.by_line
    if is_editing or not session.has_changes:
        for omission in found.omissions:
            session.warning(omission)
    if not is_editing:
        commit_implicitly(session, "Commit the recovered changes?")
    elif session.has_changes:
        session.info(f"recovered the changes to {changed_names(found.copy)}: review them with 'diff', then 'commit'")
        return session.autosave is not None and session.autosave.update()
    return True
