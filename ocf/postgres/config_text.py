"""Parses and formats PostgreSQL's settings, and decides what the agent writes to postgresql.auto.conf.

Source: "Parameter Interaction via the Configuration File" in PostgreSQL's manual.
"""

import re
from collections.abc import Mapping
from typing import NamedTuple

REQUIRED = {"synchronous_commit": ("on", "remote_apply"), "wal_log_hints": ("on",)}
"""Settings that the agent always writes, with their allowed values. The first value is the default."""
RESTRICTED = {
    "hot_standby": "on",
    "full_page_writes": "on",
    "recovery_target_timeline": "latest",
    "recovery_min_apply_delay": "0",
    "restore_command": "",
    **{f"recovery_target{kind}": "" for kind in ("", "_lsn", "_name", "_time", "_xid")},
}
"""Settings that must keep PostgreSQL's default, because replication or `pg_rewind` depends on it."""
_RESERVED = frozenset({
    *RESTRICTED, "wal_log_hints", "primary_conninfo", "primary_slot_name", "synchronous_standby_names",
    "max_slot_wal_keep_size", "port", "hba_file", "data_directory", "config_file", "unix_socket_directories",
    "include", "include_dir", "include_if_exists",
})  # fmt: skip
"""Settings that the `settings` parameter may not contain."""
_ALLOWED_VALUES = {"synchronous_commit": REQUIRED["synchronous_commit"], "wal_level": ("replica", "logical")}
_SETTING = re.compile(r"([A-Za-z_][\w.]*)\s*=\s*(?:'((?:[^']|'')*)'|([^']*))", re.ASCII)
_LINE = re.compile(r"\s*([A-Za-z_][\w.]*)\s*[=\s]\s*(?:'((?:[^'\\]|''|\\.)*)'|([^\s#']+))\s*(?:#.*)?")
_ESCAPES = {"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t"}
_BOOLEANS = dict.fromkeys(("true", "yes", "1"), "on") | dict.fromkeys(("false", "no"), "off")
_DISABLED = "# Overridden by Pacekeeper: "


class Setting(NamedTuple):
    """An assignment in a configuration file."""

    name: str
    value: str
    place: str
    """The file and the line."""


def parse_config(text: str, file: str = "") -> list[Setting]:
    """Return the assignments and include directives of a configuration file. Invalid lines are skipped."""
    matches = ((number, _LINE.fullmatch(line)) for number, line in enumerate(text.split("\n"), 1))
    return [
        Setting(match[1].lower(), match[3] or _unescape(match[2]), f"{file}, line {number}")
        for number, match in matches
        if match
    ]


def values_in(text: str) -> dict[str, str]:
    """Return the last value of each setting in a configuration file."""
    return {each.name: each.value for each in parse_config(text)}


def parse_environment(text: str) -> dict[str, str]:
    """Return the variables in Debian's file `environment`. It has the same syntax, but its names keep their case."""
    return {match[1]: match[3] or _unescape(match[2]) for match in map(_LINE.fullmatch, text.split("\n")) if match}


def _unescape(text: str) -> str:
    return re.sub(r"''|\\(.)", lambda match: _ESCAPES.get(match[1], match[1]) if match[1] else "'", text)


def is_same_value(one: str, other: str) -> bool:
    """Compare two values, ignoring case and the spelling of booleans."""
    return _BOOLEANS.get(one.lower(), one.lower()) == _BOOLEANS.get(other.lower(), other.lower())


def parse_settings(text: str) -> dict[str, str]:
    """Parse `name=value; name='value'`. Raise ValueError for an invalid entry or one that endangers replication."""
    settings = {}
    for entry in split_entries(text, "'"):
        match = _SETTING.fullmatch(entry)
        if match is None:
            raise ValueError(f"expected name=value, found {entry!r}")
        name, value = match[1].lower(), match[3] if match[2] is None else match[2].replace("''", "'")
        if name in _RESERVED or name.startswith("recovery_target"):
            raise ValueError(f"{name} is managed by the agent")
        if name in _ALLOWED_VALUES and value.lower() not in _ALLOWED_VALUES[name]:
            raise ValueError(f"{name} is {value!r}, expected {' or '.join(_ALLOWED_VALUES[name])}")
        settings[name] = value
    return settings


def merge_settings(text: str, changes: str) -> str:
    """Return the `settings` parameter with some entries changed. `name=DEFAULT` removes one. Raises ValueError."""
    entries = {entry.partition("=")[0].strip().lower(): entry for entry in split_entries(text, "'")}
    for entry in split_entries(changes, "'"):
        name, _, value = (part.strip().lower() for part in entry.partition("="))
        if value == "default":
            entries.pop(name, None)
        else:
            parse_settings(entry)
            entries[name] = entry
    return "; ".join(entries.values())


def format_settings(settings: Mapping[str, object]) -> str:
    """Return lines for postgresql.conf."""
    escaped = {name: str(value).replace("\\", "\\\\").replace("'", "''") for name, value in settings.items()}
    return "".join(f"{name} = '{value}'\n" for name, value in escaped.items())


def update_auto_conf(
    text: str, applied: Mapping[str, str], enforced: Mapping[str, str], offered: Mapping[str, str]
) -> str:
    """Return postgresql.auto.conf with the agent's settings. `applied` has the settings of the previous update.

    An `offered` value is written when it changes or is missing, so a later ALTER SYSTEM takes precedence. A value of
    the administrator's is never deleted, but becomes a comment that `overridden_in` finds.
    """
    current = values_in(text)
    wanted = {name: value for name, value in offered.items() if name not in current or applied.get(name) != value}
    changed = {name: value for name, value in {**wanted, **enforced}.items() if current.get(name) != value}
    obsolete = {name for name, value in applied.items() if current.get(name) == value} - {*offered, *enforced}
    if not changed and not obsolete:
        return text
    lines = []
    for line in text.removesuffix("\n").split("\n") if text else ():
        name, value = next(iter(values_in(line).items()), ("", ""))
        if name not in changed and name not in obsolete:
            lines.append(f"{line}\n")
        elif value != applied.get(name) and not is_same_value(value, changed.get(name, value)):
            lines.append(f"{_DISABLED}{line}\n")
    return "".join(lines) + format_settings(changed)


def overridden_in(auto_conf: str) -> list[str]:
    """Return the settings of ALTER SYSTEM that the agent has replaced. The next ALTER SYSTEM drops all comments."""
    lines = (line.removeprefix(_DISABLED) for line in auto_conf.split("\n") if line.startswith(_DISABLED))
    return sorted(values_in("\n".join(lines)))


def format_conninfo(**fields: object) -> str:
    """Return a libpq connection string."""
    escaped = {name: re.sub(r"(['\\])", r"\\\1", str(value)) for name, value in fields.items()}
    return " ".join(f"{name}='{value}'" for name, value in escaped.items())


def format_passfile(password: str) -> str:
    """Return a libpq password file that supplies one password for all connections."""
    return "*:*:*:*:" + re.sub(r"([:\\])", r"\\\1", password) + "\n"


def split_entries(text: str, quote: str) -> list[str]:
    """Split a text at line ends, and at semicolons outside quotes. Omit comments, which end with their line."""
    parts = re.findall(rf"#[^\r\n]*|((?:{quote}[^{quote}\r\n]*{quote}|[^#;\r\n])+)", text)
    return [part.strip() for part in parts if part.strip()]
