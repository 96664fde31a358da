"""The user's shell preferences and the `crm.conf` files that store them.

The files are read at every start of `crm`, so this module imports very little. crmsh uses the same files, and its other
entries are preserved.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator

import msgspec

from ipc import exit_codes
from ipc.files.optional_files import text_or_empty
from ipc.files.permissions import confine, make_directory, open_to_others
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically

SYSTEM_FILE = "/etc/crm/crm.conf"
_YES, _NO = ("yes", "true", "on", "1"), ("no", "false", "off", "0")
COLOURS = ("normal", "black", "red", "green", "yellow", "blue", "magenta", "cyan", "white")


class Preference(msgspec.Struct, eq=False):
    """A shell preference: its key in crm.conf, its default, and its allowed values (empty allows any text)."""

    key: str
    """The key in crm.conf, in the form `section.name`."""
    default: str
    values: tuple[str, ...]
    summary: str


_BOOLEAN = ("yes", "no")
PREFERENCES = {
    "editor": Preference("core.editor", "", (), "editor for 'configure edit' (default: $EDITOR, or vi)"),
    "pager": Preference("core.pager", "", (), "pager for long output (default: $PAGER, or less)"),
    "user": Preference(
        "core.user", "", (), "run commands with this user's ACL permissions (only root and hacluster can do this)"
    ),
    "output": Preference(
        "color.style", "color", ("plain", "color", "color-always", "uppercase"), "highlighting style of the output"
    ),
    "colorscheme": Preference(
        "color.colorscheme",
        "yellow,normal,cyan,red,green,magenta",
        (),
        "colours of keywords, ids, attribute names, attribute values, references and scores",
    ),
    "sort-elements": Preference(
        "core.sort_elements", "yes", _BOOLEAN, "sort objects by name instead of showing them in CIB order"
    ),
    "wait": Preference("core.wait", "no", _BOOLEAN, "wait until the cluster is idle after each change"),
    "check-frequency": Preference(
        "core.check_frequency",
        "always",
        ("always", "on-verify", "never"),
        "when to check resource parameters against the agent's metadata",
    ),
    "check-mode": Preference(
        "core.check_mode", "strict", ("strict", "relaxed"), "whether errors in agent parameters prevent a commit"
    ),
    "skill-level": Preference(
        "core.skill_level",
        "expert",
        ("operator", "administrator", "expert"),
        "restrict the commands that are available",
    ),
    "manage-children": Preference(
        "core.manage_children",
        "ask",
        ("ask", "always", "never"),
        "whether to remove a group member's meta attribute if it conflicts with the value set on the group",
    ),
    "obscure-pattern": Preference(
        "core.obscure_pattern", "", (), "patterns of parameter names whose values are masked, such as 'passw* | ip'"
    ),
    "sanitize-rule": Preference(
        "report.sanitize_rule", "", (), "patterns of further parameter names that 'crm report' masks"
    ),
    "no-ssh": Preference("core.no_ssh", "no", _BOOLEAN, "never use ssh to reach other machines"),
    "add-quotes": Preference(
        "core.add_quotes", "yes", _BOOLEAN, "treat a command-line argument that contains spaces as one word"
    ),
}
"""All preferences, keyed by their names in `crm options`."""


def canonical_name(text: str) -> str:
    """Return the canonical name for a spelling such as `sort_elements` or `core.sort_elements`, or "" if unknown."""
    if text in PREFERENCES:
        return text
    plain = text.replace("_", "-")
    found = (name for name, item in PREFERENCES.items() if plain == name or text.replace("-", "_") == item.key)
    return next(found, "")


def checked(name: str, value: str) -> str:
    """Return the normalised value of a preference. Raise ValueError if the value is invalid."""
    values = PREFERENCES[name].values
    if values == _BOOLEAN:
        if value.lower() not in (*_YES, *_NO):
            raise ValueError(f"{name}: '{value}' is neither yes nor no")
        return "yes" if value.lower() in _YES else "no"
    if values and value not in values:
        raise ValueError(f"{name}: '{value}' is not one of {', '.join(values)}")
    if name == "colorscheme":
        given = value.split(",")
        if len(given) != len(PREFERENCES[name].default.split(",")) or not set(given) <= set(COLOURS):
            raise ValueError(f"{name}: expected six comma-separated colours from {', '.join(COLOURS)}")
    return value


def directory() -> str:
    """Return the directory of the user's shell configuration."""
    return os.path.join(os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config"), "crm")


def _entries(lines: list[str]) -> Iterator[tuple[int, str, str]]:
    """Yield the line index, `section.name` and value of each setting."""
    section = ""
    for number, line in enumerate(lines):
        text = line.strip()
        if text.startswith("[") and text.endswith("]"):
            section = text[1:-1].strip()
        elif text and text[0] not in "#;" and "=" in text:
            name, _, value = text.partition("=")
            yield number, f"{section}.{name.strip()}", value.strip()


def distrusted(path: str) -> str:
    """Return a warning if other users can modify a preferences file, otherwise "".

    Such a file is ignored, because those users could use it to make crm run any program.
    """
    place = open_to_others(path)
    if not place:
        return ""
    return (
        f"{path} is ignored because {place} is world-writable; check its contents, then run: chmod go-w "
        f"{shlex.quote(str(place))}"
    )


def load() -> tuple[dict[str, str], list[str]]:
    """Return the preferences from the system and user files, and warnings about invalid entries."""
    found: dict[str, str] = {}
    problems: list[str] = []
    for path in (SYSTEM_FILE, os.path.join(directory(), "crm.conf")):
        lines = text_or_empty(path).splitlines()
        if lines and (why := distrusted(path)):
            problems.append(why)
            continue
        for number, key, value in _entries(lines) if lines else ():
            name = next((name for name, item in PREFERENCES.items() if item.key == key), "")
            if not name or not value:
                continue
            try:
                found[name] = checked(name, value)
            except ValueError as error:
                problems.append(f"{path}:{number + 1}: {error}")
    return found, problems


def save_preferences(changes: dict[str, str | None]) -> None:
    """Save preferences in the user's file, preserving its other content.

    A value of None removes the preference. Raise OSError or Failure on error.
    """
    path = os.path.join(directory(), "crm.conf")
    lines = text_or_empty(path).splitlines()
    if lines and (why := distrusted(path)):
        raise Failure(exit_codes.CONFIG, why)
    for name, value in changes.items():
        key = PREFERENCES[name].key
        there = [number for number, known, _ in _entries(lines) if known == key]
        for number in reversed(there):
            del lines[number]
        if value is not None:
            section, _, short = key.partition(".")
            heading = f"[{section}]"
            if heading not in lines:
                lines += [heading]
            lines.insert(there[0] if there else lines.index(heading) + 1, f"{short} = {value}")
    make_directory(directory(), 0o700)
    confine(directory(), 0o755)
    write_atomically(path, "".join(f"{line}\n" for line in lines).encode(), 0o600)


EDIT_PREFIX = "edit-"
"""Name prefix of the temporary directories for files opened in an editor."""


def edit_directory() -> str:
    """Return the preferred parent directory for files opened in an editor."""
    return os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "crm")
