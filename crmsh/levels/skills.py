"""The option skill-level: which commands somebody wants to be kept from. It protects from oneself, not from others."""

from __future__ import annotations

from crmsh.levels.framework import CommandError, ShellSession

_ADMINISTRATORS_LEVELS = frozenset({"configure", "cib", "cibstatus", "template", "site", "maintenance"})
_ADMINISTRATORS_COMMANDS = {
    "resource": frozenset({"move", "ban", "clear", "cleanup", "refresh", "param", "meta", "utilization", "secret"}),
    "sbd": frozenset({"configure", "device", "purge"}),
    "script": frozenset({"run", "json"}),
}
"""What an operator leaves to others: all that changes the configuration for good."""


def refuse_unskilled(session: ShellSession, level: str, command: str) -> None:
    """Raises CommandError where the session's skill level does not cover a command."""
    if session.preferences.get("skill-level") != "operator":
        return
    if level in _ADMINISTRATORS_LEVELS or command in _ADMINISTRATORS_COMMANDS.get(level, ()):
        raise CommandError(
            f"{level}.{command}: this needs the skill level administrator ('options skill-level administrator' sets it)"
        )
