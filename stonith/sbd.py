"""Read and edit SBD's configuration file, and parse the output of `sbd dump`."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping

from ipc.system.linux_distribution import this_family

SETTINGS = f"{this_family().settings}/sbd"


def read_settings(text: str) -> dict[str, str]:
    """Parse a file of `NAME="value"` lines."""
    found = {}
    for line in text.splitlines():
        try:
            words = shlex.split(line, comments=True)
        except ValueError:
            continue
        name, equals, value = words[0].partition("=") if words else ("", "", "")
        if equals:
            found[name] = value
    return found


def with_settings(text: str, values: Mapping[str, str]) -> str:
    """Return the text with the given settings replaced in place, or appended if they are new."""
    lines = text.splitlines()
    for name, value in values.items():
        new = f'{name}="{value}"'
        places = [place for place, line in enumerate(lines) if re.match(rf"\s*{name}=", line)]
        if places:
            lines[places[-1]] = new  # the last one counts
        else:
            lines.append(new)
    return "\n".join(lines) + "\n"


def disks_of(settings: Mapping[str, str]) -> tuple[str, ...]:
    """Return the disks listed in SBD_DEVICE."""
    return tuple(filter(None, settings.get("SBD_DEVICE", "").split(";")))


def timeouts_in(dump: str) -> dict[str, int]:
    """Return the timeouts in the output of `sbd dump`, in seconds. The result is empty for an uninitialised disk."""
    return {name: int(value) for name, value in re.findall(r"Timeout \((\w+)\)\s*: (\d+)", dump)}
