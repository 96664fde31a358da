"""`crm resource` commands that set the target role, the managed state or maintenance mode."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from crmsh.levels.framework.autocommit import edit_and_report
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.command_progress import print_progress
from crmsh.levels.framework.maintenance_prompt import confirm_resuming
from ipc.lazy_import import on_demand
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import resources_named, set_meta_of
from manage.resources.operations.resource_roles import find_unmanaged, set_promotion
from manage.state.command_outcomes.goals import Goal, Wanted

if TYPE_CHECKING:
    from crmsh.levels.resources import resource_status
    from manage.resources.operations import resource_restart, safe_stop
else:
    resource_restart = on_demand("manage.resources.operations.resource_restart")
    resource_status = on_demand("crmsh.levels.resources.resource_status")
    safe_stop = on_demand("manage.resources.operations.safe_stop")


def _may_remove(session: ShellSession, what: str) -> bool:
    """Return whether to remove a child resource's meta attribute that conflicts with the value being set on its parent.

    The `manage-children` preference decides this, possibly by asking the user.
    """
    manages = session.preference("manage-children")
    return manages == "always" or (
        manages == "ask" and session.confirm(f"{what} conflicts with this change. Remove it?", True)
    )


def _set_meta(
    session: ShellSession,
    words: list[str],
    attribute: str,
    value: str,
    check: Callable[[WorkingCopy, list[str]], None] | None = None,
) -> list[str]:
    """Set a meta attribute on resources and tags, and return the resources. `check` may reject the change."""
    names: list[str] = []

    def change(copy: WorkingCopy) -> list[str]:
        names[:] = [name for word in words for name in resources_named(copy, word)]
        may_remove = partial(_may_remove, session)
        notices = [sentence for name in names for sentence in set_meta_of(copy, name, attribute, value, may_remove)]
        if check is not None:
            check(copy, names)
        return notices

    edit_and_report(session, change, with_status=check is not None)
    return names


def _confirm_resuming(session: ShellSession, words: list[str], attribute: str, value: str) -> None:
    def change(copy: WorkingCopy) -> None:
        for name in [name for word in words for name in resources_named(copy, word)]:
            set_meta_of(copy, name, attribute, value, lambda _what: session.preference("manage-children") != "never")

    confirm_resuming(session, change)


def start(session: ShellSession, arguments: list[str]) -> None:
    """Set the target role of resources to Started."""
    names = _set_meta(session, arguments, "target-role", "Started")
    session.goals = [Goal(Wanted.STARTED, name) for name in names]
    _warn_if_unmanaged(session, names, "start")


def _warn_if_unmanaged(session: ShellSession, names: list[str], verb: str) -> None:
    for found in find_unmanaged(session.backend, names):
        session.warning(f"'{found.resource}' will not {verb} now: {found.text}")


def stop(session: ShellSession, arguments: list[str]) -> None:
    """Set the target role of resources to Stopped."""
    given = parse_options("stop [--safe] [--allow-moves] RSC…", arguments)
    is_safe, allow_moves = given.has("--safe"), given.has("--allow-moves")
    if allow_moves and not is_safe:
        raise CommandError("usage: stop [--safe [--allow-moves]] RSC…")
    check = partial(safe_stop.reject_side_effects, session.backend, allow_moves=allow_moves) if is_safe else None
    names = _set_meta(session, given.words, "target-role", "Stopped", check)
    session.goals = [Goal(Wanted.STOPPED, name) for name in names]
    _warn_if_unmanaged(session, names, "stop")


def restart(session: ShellSession, arguments: list[str]) -> None:
    """Stop resources, wait until they have stopped, and restore their previous target role."""
    resource_restart.restart(
        session.backend,
        arguments,
        partial(print_progress, session),
        force=session.force,
        may_remove=partial(_may_remove, session),
    )
    resource_status.locate(session, arguments)


def _promotion(session: ShellSession, name: str, *, promoted: bool) -> None:
    def change(copy: WorkingCopy) -> list[str]:
        return set_promotion(copy, name, promoted=promoted, may_remove=partial(_may_remove, session))

    edit_and_report(session, change)
    session.goals = [Goal(Wanted.PROMOTED if promoted else Wanted.DEMOTED, name)]
    session.out(
        f"Set '{name}' option: id={name}-meta_attributes-target-role set={name}-meta_attributes"
        f" name=target-role value={'Promoted' if promoted else 'Unpromoted'}"
    )


def promote(session: ShellSession, arguments: list[str]) -> None:
    """Set the target role of a promotable clone to Promoted."""
    _promotion(session, arguments[0], promoted=True)


def demote(session: ShellSession, arguments: list[str]) -> None:
    """Set the target role of a promotable clone to Unpromoted."""
    _promotion(session, arguments[0], promoted=False)


def manage(session: ShellSession, arguments: list[str]) -> None:
    """Set is-managed=true on resources."""
    _confirm_resuming(session, arguments, "is-managed", "true")
    names = _set_meta(session, arguments, "is-managed", "true")
    for found in find_unmanaged(session.backend, names):
        session.warning(f"is-managed was set, but the cluster still does not manage '{found.resource}': {found.text}")


def unmanage(session: ShellSession, arguments: list[str]) -> None:
    """Set is-managed=false on resources."""
    _set_meta(session, arguments, "is-managed", "false")


def maintenance(session: ShellSession, arguments: list[str]) -> None:
    """Enable or disable maintenance mode for one resource."""
    word = arguments[1] if len(arguments) > 1 else "on"
    if word not in ("on", "off", "true", "false"):
        raise CommandError(f"maintenance: expected on or off, found '{word}'")
    is_on = word in ("on", "true")
    if not is_on:
        _confirm_resuming(session, arguments[:1], "maintenance", "false")
    _set_meta(session, arguments[:1], "maintenance", "true" if is_on else "false")
    for found in find_unmanaged(session.backend, arguments[:1]) if not is_on else ():
        session.warning(f"the cluster still does not manage '{found.resource}': {found.text}")
