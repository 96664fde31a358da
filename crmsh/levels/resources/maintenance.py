"""The `maintenance` level: maintenance mode for the whole cluster or for one resource."""

from __future__ import annotations

from crmsh.levels.configuration.agent_commands import run_agent_action
from crmsh.levels.framework.command_framework import Command, Level, ShellSession, commands
from crmsh.levels.framework.maintenance_prompt import confirm_resuming
from crmsh.levels.resources import resource_roles
from manage.configuration.change.edit_configuration import put_property, set_property


def _set(session: ShellSession, arguments: list[str], value: str) -> None:
    if arguments:
        resource_roles.maintenance(session, [arguments[0], value])
        return
    confirm_resuming(session, lambda copy: put_property(copy, "maintenance-mode", value))
    set_property(session.backend, "maintenance-mode", value, session.force)


def on(session: ShellSession, arguments: list[str]) -> None:
    """Put the cluster or a resource in maintenance mode."""
    _set(session, arguments, "true")


def off(session: ShellSession, arguments: list[str]) -> None:
    """Take the cluster or a resource out of maintenance mode."""
    _set(session, arguments, "false")


LEVEL = Level(
    name="maintenance",
    summary="control maintenance mode for the cluster or a resource",
    commands=commands(
        Command(
            "on",
            on,
            "on [RSC]",
            "enable maintenance mode",
            maximum=1,
            arguments=("resource",),
            changes=True,
            example="on db",
        ),
        Command(
            "off",
            off,
            "off [RSC]",
            "disable maintenance mode",
            maximum=1,
            arguments=("resource",),
            changes=True,
            example="off db",
        ),
        Command(
            "action",
            run_agent_action,
            "action RSC ACTION",
            "run an agent action for a resource in maintenance mode",
            minimum=2,
            maximum=2,
            arguments=("primitive", "monitor|start|stop|promote|demote|validate-all"),
            example="action db monitor",
        ),
    ),
)
