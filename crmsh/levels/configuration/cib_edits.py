"""`crm cib apply-edit` and `discard-edit`, for a cib.xml that was edited on a running node."""

from __future__ import annotations

import shlex

from crmsh.levels.configuration.configure_commit import commit_prepared
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from manage.configuration.editing.changed_objects import short_list
from manage.configuration.versions.live_edits import omitted_attributes, pending_edit


def apply_edit(session: ShellSession, arguments: list[str]) -> None:
    """Validate and review an edit, and commit only its difference."""
    edit = pending_edit(session.backend, *arguments)
    change = edit.change()
    for name in omitted_attributes(change):
        session.warning(f"the attribute {name} of the cib element is not applied: set it with 'cibadmin --modify'")
    try:
        commit_prepared(session, change, "Apply this edit of cib.xml?")
    except CommandError as error:
        error.details = (*error.details, *edit.new_errors(), f"The edit is still pending in {edit.source}.")
        raise
    if names := edit.differences_from(session.read_cib()):
        session.warning(
            f"the file's older values of {short_list(names)} were not applied, because later commits changed them. "
            f"To revert those commits too, run 'crm configure load xml replace {shlex.quote(str(edit.path))}'"
        )
    if not session.dry_run:
        edit.close(session.backend, is_applied=True)


def discard_edit(session: ShellSession, arguments: list[str]) -> None:
    """Remove an edit from cib.xml and from the cluster status."""
    edit = pending_edit(session.backend, *arguments)
    edit.close(session.backend)
    session.info(f"discarded the edit of cib.xml; a copy remains in {edit.path}")
