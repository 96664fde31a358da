"""The `assist` level: helpers for configuration changes that take several steps."""

from __future__ import annotations

from crmsh.levels.configuration import configure
from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from manage.configuration.editing.assist_commands import make_template, make_weak_bond


def template(session: ShellSession, arguments: list[str]) -> None:
    """Create a resource template from the settings that the primitives share."""
    session.info(f"template created: {make_template(session.copy, arguments)}")


def weak_bond(session: ShellSession, arguments: list[str]) -> None:
    """Place resources together without making them depend on each other."""
    made = make_weak_bond(session.copy, arguments, lambda question: session.confirm(question, True))
    if made is None:
        raise CommandError("nothing was created")
    session.info(f"created colocation {made[0]} and dummy resource {made[1]}")


def leave(session: ShellSession) -> None:
    """Commit pending changes on leaving the `assist` level.

    If the level was entered from `configure`, leave the commit to that level.
    """
    if all(level.name != "configure" for level in session.path):
        configure.leave(session)


LEVEL = Level(
    name="assist",
    summary="helpers for multi-step configuration changes",
    commands=commands(
        Command("template", template, "template PRIMITIVE…", "move the common settings of primitives into a template",
                minimum=1, arguments=("primitive",), repeat=True, example="template web1 web2"),
        Command("weak-bond", weak_bond, "weak-bond RSC RSC…",
                "colocate resources without making them depend on each other", aliases=("weak_bond",), minimum=2,
                arguments=("resource",), repeat=True, example="weak-bond web cache"),
    ),
    on_leave=leave,
)  # fmt: skip
