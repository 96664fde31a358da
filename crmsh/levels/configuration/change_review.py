"""The dialogues before a commit: conflicts with other commits, and the review of a change."""

from __future__ import annotations

import shutil
from textwrap import indent, wrap

from cib.tree.xml import Element
from crmsh.invocation.terminal_messages import has_colours
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import is_attended
from ipc.files.node_directories import NodeDirectories
from ipc.text.control_characters import as_one_message, join_lines
from manage.configuration.change.review import Review
from manage.configuration.editing.changed_objects import short_list, touched_names
from manage.configuration.editing.conflict_resolution import ObjectConflict, conflicts_of, rebase
from manage.configuration.editing.show import text_of
from manage.configuration.editing.text_diff import exact_differences
from manage.configuration.editing.three_way_merge import MergeSide
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.versions.archived_versions import author_of_change
from manage.state.command_outcomes.preview_lines import preview_lines
from manage.state.command_outcomes.service_steps import AffectedService

_DIFF_COLOURS = {"+": "32", "-": "31", "@": "36"}
_NAME_COLUMNS_MAX = 28


def print_review(session: ShellSession, review: Review) -> None:
    """Print the diff of a change, and the services that it affects."""
    change = review.change
    services = None if review.effects is None else review.effects.services
    diff = exact_differences(change.base, change.cib, ("current", "after the commit"), session.obscured)
    lines = list(map(as_one_message, diff))  # Escape control characters before adding the colour codes.
    if has_colours(session.err_stream, session.display):
        lines = [f"\x1b[{_DIFF_COLOURS.get(line[:1], '0')}m{line}\x1b[0m" for line in lines]
    session.err_stream.writelines(f"{line}\n" for line in lines)
    _print(session, ["", *_service_lines(services)])
    if session.backend.is_filtered():
        session.warning("ACLs hide part of the CIB from you, so the change may affect other services")


def print_plan(session: ShellSession, review: Review) -> None:
    """Print the cluster's reaction to a change, if there is one."""
    for line in preview_lines(review.effects) if review.effects else ():
        if line.kind != "nothing":
            session.info(line.text)


def plan_as_comments(review: Review) -> str:
    """Return the cluster's reaction to a change as comments, so that a command's output remains valid crm syntax."""
    return join_lines(f"# {line.text}" for line in preview_lines(review.effects)) if review.effects else ""


def _service_lines(services: list[AffectedService] | None) -> list[str]:
    if services is None:
        return ["The effect on the services cannot be predicted, because the configuration is invalid."]
    if not services:
        return ["No service starts, stops or moves."]
    width = min(max(len(each.name) for each in services), _NAME_COLUMNS_MAX)
    columns, lines = max(shutil.get_terminal_size().columns - 1, 60), ["Affected services:"]
    for each in services:
        row = f"  {each.name:<{width}}  {each.summary}"
        lines += wrap(row, columns, subsequent_indent=" " * (width + 4), break_on_hyphens=False)
    return lines


def _can_resolve(session: ShellSession) -> bool:
    """Return whether the user can be asked to resolve conflicts. -y, -n and -F never choose a version."""
    return not (session.force or session.agree or session.decline) and is_attended(session)


def resolve_conflicts(session: ShellSession) -> None:
    """Ask which version of each conflicting object to keep, and move the pending changes onto the current CIB.

    Raises CommandError if the user cancels or cannot be asked.
    """
    if not _can_resolve(session):
        text = "not committed: the changes conflict with another commit. To choose, commit on a terminal"
        raise CommandError(f"{text}, without -y, -n or -F", conflict_details(session))
    current = session.read_cib()

    def choose(conflict: ObjectConflict) -> MergeSide:
        _print(session, _conflict_lines(session, conflict, current))
        answer = session.choose(f"Which version of {conflict.name} do you keep?", ("mine", "theirs"), "cancel")
        if not answer:
            raise CommandError(f"not committed: the conflict in {conflict.name} is not resolved")
        return "yours" if answer == "mine" else "theirs"

    change = rebase(session.copy, current, choose)
    change.note_step("all changes before the conflict")
    session.restore_copy(change)
    session.needs_review = True


def catch_up(session: ShellSession) -> None:
    """Move the pending changes onto the current configuration before the next edit.

    A commit writes only differences, so it would drop a typed value that equals the value in an outdated base.
    """
    copy = session.copy
    if session.backend.has_configuration_of(copy.base):
        return
    current = session.read_cib()
    if not (names := touched_names(WorkingCopy.between(copy.base, current))):
        return
    if conflicts := conflicts_of(copy, current):
        session.warning(
            f"another commit also changed {short_list([each.name for each in conflicts])}. Until you resolve that "
            "with 'commit', setting a value that 'show' already displays has no effect"
        )
        return
    session.restore_copy(rebase(copy, current, lambda _: "yours"))
    session.copy.continue_from(copy)
    session.info(f"another commit changed {short_list(names)}: your working copy now includes that change")


def conflict_details(session: ShellSession) -> tuple[str, ...]:
    """Return lines that show both versions of each conflicting object."""
    current = session.read_cib()
    conflicts = conflicts_of(session.copy, current)
    return tuple(line for each in conflicts for line in _conflict_lines(session, each, current))


def _conflict_lines(session: ShellSession, conflict: ObjectConflict, current: Element) -> list[str]:
    archive = NodeDirectories.from_environment().cib
    author = author_of_change(conflict.name, session.copy.base, current, archive) if session.backend.live else ""
    theirs, mine = (
        indent(text_of(session.copy, each, obscure=session.obscured) or "(removed)", "    ").splitlines()
        for each in (conflict.theirs, conflict.yours)
    )
    return [
        f"Conflict: {conflict.kind} {conflict.name} was also changed by another commit.",
        f"  Theirs ({author}):" if author else "  Theirs:",
        *theirs,
        "  Mine (differs only in a masked value or an internal id):" if mine == theirs else "  Mine:",
        *mine,
    ]


def _print(session: ShellSession, lines: list[str]) -> None:
    session.err_stream.write("".join(f"{as_one_message(line)}\n" for line in lines))
