"""`crm resource move`, `ban` and `clear`."""

from __future__ import annotations

import datetime
from functools import partial

from crmsh.levels.framework.autocommit import FORCE_WORDS, edit_and_report
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import print_progress, wait_until_idle
from manage.actions import move_and_ban
from manage.actions.edit_configuration import read_copy
from manage.actions.move_constraints import clear, lifetime_end
from manage.actions.resource_parameters import find_resource
from manage.configuration.working_copy import WorkingCopy
from manage.status.queries import active_nodes

KEEP = "--keep"
"""The `move` option that keeps the location constraint after the move."""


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
    node = left = ""
    stays = KEEP in arguments

    def change(copy: WorkingCopy) -> list[str]:
        nonlocal node, left, stays
        node, end, force = _parse_move_arguments(copy, words)
        stays = stays or bool(end)
        moved = move_and_ban.move(copy, arguments[0], node, end, force=force or session.force)
        left = moved.left
        if session.backend.live and not (force or session.force or stays):
            move_and_ban.check_move(copy, moved, node)
        return [moved.text]

    _wait_for_its_start(session, arguments[0], words)
    edit_and_report(session, change)
    if session.backend.live and not stays and not session.dry_run:
        _clear_when_settled(session, arguments[0], node, left)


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


def _clear_when_settled(session: ShellSession, name: str, node: str, left: str) -> None:
    """Wait for a resource move to finish, then remove the location constraint that caused it.

    Keep the constraint if its removal would move any resource. Raise CommandError if the resource did not reach the
    target node or did not leave its old node.
    """
    settled = move_and_ban.finish_move(
        session.backend, name, partial(print_progress, session), node=node, left=left, force=session.force
    )
    where = f"'{settled.resource}' runs {'on ' if settled.nodes else 'nowhere'}{', '.join(settled.nodes)}"
    if not settled.is_there:
        aim = f" to {node}" if node else ""
        raise CommandError(f"'{settled.resource}' was not moved{aim}: {where}; the constraint was removed")
    if settled.is_preferred:
        session.info(
            f"{where}; the ban was replaced with a preference for the resource's current node, so that "
            "the resource stays there"
        )
    elif settled.is_held:
        session.info(f"{where}; the constraint was kept, because the resource would move again without it")
    else:
        session.info(f"{where} and stays there: the constraint was removed (to keep it, use 'move {KEEP}')")


def ban_resource(session: ShellSession, arguments: list[str]) -> None:
    """Ban a resource from a node."""

    def change(copy: WorkingCopy) -> list[str]:
        node, end, _ = _parse_move_arguments(copy, arguments[1:])
        return [move_and_ban.ban_from_node(copy, arguments[0], node, end).text]

    _wait_for_its_start(session, arguments[0], arguments[1:])
    edit_and_report(session, change)


def clear_resource(session: ShellSession, arguments: list[str]) -> None:
    """Remove the constraints created by `move` and `ban`."""

    def change(copy: WorkingCopy) -> list[str]:
        name = find_resource(copy, arguments[0]).get("id", "")
        removed = clear(copy, name, arguments[1] if len(arguments) > 1 else "")
        return [f"{identifier} was removed" for identifier in removed] or [
            f"there was nothing to clear for '{name}': no matching move or ban constraint exists"
        ]

    edit_and_report(session, change)
