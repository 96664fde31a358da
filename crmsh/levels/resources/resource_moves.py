"""`crm resource move`, `ban` and `clear`."""

from __future__ import annotations

import datetime
from functools import partial

from crmsh.levels.framework.autocommit import FORCE_WORDS, edit_and_report
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.command_progress import print_progress, wait_until_idle
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.levels.resources.failover_warnings import check_destinations, check_handover, warn_about_switchover
from manage.cib_backend import read_cib
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations import move_and_ban
from manage.resources.operations.move_constraints import clear_leftovers, lifetime_end
from manage.resources.operations.resource_move import check_move, move_and_wait
from manage.resources.operations.resource_parameters import find_resource
from manage.state.status.queries import active_nodes

KEEP = "--keep"
"""The `move` option that keeps the location constraint after the move."""


def _check_repeated(session: ShellSession, copy: WorkingCopy, words: list[str]) -> None:
    """Reject a second node or lifetime."""
    first = {_is_lifetime(copy, word): word for word in reversed(words) if word not in FORCE_WORDS}
    reject_stray(session, words, (*FORCE_WORDS, *first.values()))


def _parse_move_arguments(copy: WorkingCopy, words: list[str]) -> tuple[str, str, bool]:
    """Parse the arguments after the resource, in any order, into the node, the expiry time and the force flag."""
    node = end = ""
    force = False
    for word in words:
        if word in FORCE_WORDS:
            force = True
        elif _is_lifetime(copy, word):
            end = lifetime_end(word, datetime.datetime.now(datetime.UTC))
        else:
            node = word
    return node, end, force


def _is_lifetime(copy: WorkingCopy, word: str) -> bool:
    """Return whether a word looks like a duration or date and is not a node name."""
    looks_so = word.startswith("P") or (word[:1].isdigit() and not word.isdigit())
    return looks_so and copy.find_node(word) is None and word not in copy.all_node_names()


def move(session: ShellSession, arguments: list[str]) -> None:
    """Move a resource to the named node, or away from its current node, by adding a location constraint.

    On a live cluster, that constraint is removed after the move, provided that the resource would stay on its new node.
    """
    words = [word for word in arguments[1:] if word != KEEP]
    current = WorkingCopy(read_cib(session.backend), with_status=False)
    _check_repeated(session, current, words)
    node, end, is_forced = _parse_move_arguments(current, words)
    warn_about_switchover(session, current, arguments[0], lambda primary: primary != node)
    is_forced, keep, is_live = is_forced or session.force, KEEP in arguments or bool(end), session.backend.live
    waits = not keep or (session.wait and not is_forced)
    check = partial(check_handover, session)

    def change(copy: WorkingCopy) -> list[str]:
        moved = move_and_ban.move(copy, arguments[0], node, end, force=is_forced)
        if is_live and not is_forced:
            check(check_move(copy, moved, allow_later=not waits))
        session.goals = [moved.goal]
        return [moved.text]

    _wait_for_its_start(session, arguments[0], words)
    if not (is_live and waits) or session.dry_run:
        with move_and_ban.intending_move(current.base, arguments[0], node):
            edit_and_report(session, change)
        return
    progress = partial(print_progress, session)
    done = move_and_wait(
        session.backend,
        arguments[0],
        node,
        progress,
        end=end,
        keep=keep,
        unchecked=is_forced,
        force=session.force,
        review=check,
    )
    for sentence in () if session.wait else (*done.verdict.mishaps, *done.verdict.problems):
        session.warning(sentence)
    session.info("; ".join(filter(None, (done.moved.whole, done.text))))


def _wait_for_its_start(session: ShellSession, name: str, words: list[str]) -> None:
    """Wait for a newly configured resource to start.

    A `move` or `ban` without a node argument acts on the resource's current node, which is unknown until then.
    """
    if not session.backend.live or session.dry_run:
        return
    copy = read_copy(session.backend)
    if not _parse_move_arguments(copy, words)[0] and not active_nodes(
        copy.cib, find_resource(copy, name).get("id", "")
    ):
        wait_until_idle(session)


def ban_resource(session: ShellSession, arguments: list[str]) -> None:
    """Ban a resource from a node."""

    def change(copy: WorkingCopy) -> list[str]:
        node, end, _ = _parse_move_arguments(copy, arguments[1:])
        banned = move_and_ban.ban_from_node(copy, arguments[0], node, end)
        session.goals = [banned.goal]
        return [banned.text]

    if arguments[2:]:
        _check_repeated(session, read_copy(session.backend), arguments[1:])
    _wait_for_its_start(session, arguments[0], arguments[1:])
    if set(arguments[1:]).isdisjoint(FORCE_WORDS):
        check_destinations(session, change)
    edit_and_report(session, change)


def clear_resource(session: ShellSession, arguments: list[str]) -> None:
    """Remove the constraints created by `move` and `ban`, and the temporary stops of killed commands."""

    def change(copy: WorkingCopy) -> list[str]:
        name = find_resource(copy, arguments[0]).get("id", "")
        removed = clear_leftovers(copy, name, arguments[1] if len(arguments) > 1 else "")
        return [f"{identifier} was removed" for identifier in removed] or [
            f"there was nothing to clear for '{name}': no matching move or ban constraint exists"
        ]

    check_destinations(session, change)
    edit_and_report(session, change)
