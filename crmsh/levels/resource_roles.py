"""`crm resource` commands that set the target role, the managed state or maintenance mode."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from crmsh.levels.autocommit import edit_and_report
from crmsh.levels.command_framework import CommandError, ShellSession
from crmsh.levels.command_progress import print_progress
from ipc.lazy_import import on_demand
from manage.actions.resource_parameters import set_meta_of
from manage.actions.resource_roles import find_unmanaged, set_promotion
from manage.configuration.working_copy import WorkingCopy
from manage.status.queries import active_nodes

if TYPE_CHECKING:
    from crmsh.levels import resource_status
    from manage.actions import resource_restart
    from manage.configuration import predicted_actions
else:
    predicted_actions = on_demand("manage.configuration.predicted_actions")
    resource_restart = on_demand("manage.actions.resource_restart")
    resource_status = on_demand("crmsh.levels.resource_status")


def _may_remove(session: ShellSession, what: str) -> bool:
    """Return whether to remove a child resource's meta attribute that conflicts with the value being set on its parent.

    The `manage-children` preference decides this, possibly by asking the user.
    """
    manages = session.preference("manage-children")
    return manages == "always" or (
        manages == "ask" and session.confirm(f"{what} conflicts with this change. Remove it?", True)
    )


def _set_meta(session: ShellSession, names: list[str], attribute: str, value: str) -> None:
    def change(copy: WorkingCopy) -> list[str]:
        may_remove = partial(_may_remove, session)
        return [sentence for name in names for sentence in set_meta_of(copy, name, attribute, value, may_remove)]

    edit_and_report(session, change, with_status=False)


def start(session: ShellSession, arguments: list[str]) -> None:
    """Set the target role of resources to Started."""
    _set_meta(session, arguments, "target-role", "Started")
    _warn_if_unmanaged(session, arguments, "start")


def _warn_if_unmanaged(session: ShellSession, names: list[str], verb: str) -> None:
    for found in find_unmanaged(session.backend, names):
        session.warning(f"'{found.resource}' will not {verb} now: {found.text}")


def stop(session: ShellSession, arguments: list[str]) -> None:
    """Set the target role of resources to Stopped."""
    _set_meta(session, arguments, "target-role", "Stopped")
    _warn_if_unmanaged(session, arguments, "stop")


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
    data = session.backend.parsed()
    cib = data.root
    for name in arguments:
        # the status does not record clone instance numbers
        if not active_nodes(cib, name) and not active_nodes(cib, name.partition(":")[0]):
            reason, *_ = predicted_actions.explanation_of(data, name)
            raise CommandError(f"'{name}' does not run after its restart: {reason}")


def _promotion(session: ShellSession, name: str, *, promoted: bool) -> None:
    def change(copy: WorkingCopy) -> list[str]:
        return set_promotion(copy, name, promoted=promoted, may_remove=partial(_may_remove, session))

    edit_and_report(session, change)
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
    _set_meta(session, arguments, "is-managed", "true")
    for found in find_unmanaged(session.backend, arguments):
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
    _set_meta(session, arguments[:1], "maintenance", "true" if is_on else "false")
    for found in find_unmanaged(session.backend, arguments[:1]) if not is_on else ():
        session.warning(f"the cluster still does not manage '{found.resource}': {found.text}")
