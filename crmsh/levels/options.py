"""The `options` level, which shows, sets and saves the user's shell preferences."""

from __future__ import annotations

from collections.abc import Callable

from crmsh.invocation.preferences import PREFERENCES, canonical_name, checked, save_preferences
from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from crmsh.levels.framework.json_documents import Settings
from manage.common.crm_syntax_errors import did_you_mean

_EXAMPLE_VALUES = {
    "editor": "vi",
    "pager": "less",
    "user": "alice",
    "obscure-pattern": "'passw* | ip'",
    "sanitize-rule": "'pin|ip.*:raw'",
}


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print one preference, all preferences, or those that differ from their defaults."""
    values = {name: session.preference(name) for name in PREFERENCES}
    if not arguments:
        values = {name: value for name, value in values.items() if value != PREFERENCES[name].default}
        if not values:
            session.info("all options have their defaults: 'options show all' lists them")
    elif arguments[0] != "all":
        name = _named(arguments[0])
        values = {name: values[name]}
    shown = Settings({PREFERENCES[name].key: value for name, value in sorted(values.items())})
    session.report(shown, "\n".join(f"{key} = {value}" for key, value in shown.values.items()))


def _named(text: str) -> str:
    name = canonical_name(text)
    if not name:
        raise CommandError(f"there is no option '{text}'{did_you_mean(text, list(PREFERENCES))}")
    return name


def apply_preference(session: ShellSession, name: str, value: str) -> None:
    """Validate a preference and set it for this session. Raise CommandError if the value is invalid."""
    try:
        session.set_preference(name, checked(name, value))
    except ValueError as error:
        raise CommandError(str(error)) from None


def _save(changes: dict[str, str | None]) -> None:
    try:
        save_preferences(changes)
    except OSError as error:
        raise CommandError(f"cannot save the options to {error.filename}: {error.strerror}") from None


def set_option(session: ShellSession, arguments: list[str]) -> None:
    """Set a preference and save it in crm.conf."""
    name = _named(arguments[0])
    apply_preference(session, name, arguments[1])
    _save({name: session.preference(name)})


def save(session: ShellSession, arguments: list[str]) -> None:
    """Save this session's preferences in crm.conf."""
    _save({name: session.preferences.get(name) for name in PREFERENCES})


def reset(session: ShellSession, arguments: list[str]) -> None:
    """Restore the default shell preferences.

    When run as a one-shot `crm options reset`, also remove the saved preferences from crm.conf.
    """
    for name, preference in PREFERENCES.items():
        if name in session.preferences:
            session.set_preference(name, preference.default)
    session.preferences.clear()
    if session.is_single:
        _save(dict.fromkeys(PREFERENCES))


def _setter(name: str) -> Callable[[ShellSession, list[str]], None]:
    def run(session: ShellSession, arguments: list[str]) -> None:
        apply_preference(session, name, arguments[0])
        if session.is_single:
            # Save the value, because the session ends after this command.
            _save({name: session.preference(name)})

    return run


def _command(name: str) -> Command:
    preference = PREFERENCES[name]
    values = "|".join(preference.values)
    example = f"{name} {preference.values[-1] if values else preference.default or _EXAMPLE_VALUES[name]}"
    usage = f"{name} {f'{{{values}}}' if values else 'VALUE'}"
    return Command(
        name, _setter(name), usage, preference.summary, minimum=1, maximum=1, arguments=(values,), example=example
    )


LEVEL = Level(
    name="options",
    summary="set your preferences for the shell",
    commands=commands(
        Command("set", set_option, "set OPTION VALUE", "set an option and save it", minimum=2, maximum=2,
                arguments=("|".join(PREFERENCES),), example="set sort-elements no"),
        Command("show", show, "show [all|OPTION]", "show the options", maximum=1,
                arguments=("|".join(["all", *PREFERENCES]),), example="show all"),
        Command("save", save, "save", "save the options of this session", maximum=0, example="save"),
        Command("reset", reset, "reset", "restore the default options", maximum=0, example="reset"),
        *map(_command, PREFERENCES),
    ),
)  # fmt: skip
