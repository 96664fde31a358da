"""Read and edit SBD's configuration file, and parse the output of `sbd dump`."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping

from cib.values.scalars import interval_ms_or, is_true
from ipc.system.linux_distribution import this_family
from stonith.device import Device

SETTINGS = f"{this_family().settings}/sbd"
AGENT = "fence_sbd"
START_DELAY = "SBD_DELAY_START"
TIMING = "PACEKEEPER_SBD_TIMING"
NO_DELAY_FILE = "/run/pacekeeper-sbd.env"
SKIP_START_DELAY = f"echo {START_DELAY}=no >{NO_DELAY_FILE}"
"""A shell command that suspends the automatic start delay until the next boot."""
SHARED = ("SBD_DEVICE", "SBD_PACEMAKER", "SBD_SYNC_RESOURCE_STARTUP", "SBD_STARTMODE", "SBD_TIMEOUT_ACTION", TIMING)
"""The settings that are the same on all nodes. SBD_OPTS is not among them, because it can contain the node's name."""
WATCHER = re.compile(r"sbd: watcher: (/.+) - slot: ")
"""Matches the process title of an SBD disk watcher."""
_CRASHDUMP_OPTION = re.compile(r"(?:^|\s+)-C\s*([0-9]{1,9})\b")


def read_settings(text: str) -> dict[str, str]:
    """Parse a file of `NAME="value"` lines."""
    found = {}
    for line in text.splitlines():
        try:
            words = shlex.split(line, comments=True)
        except ValueError:
            continue
        name, equals, value = " ".join(words).partition("=")  # systemd allows unquoted spaces in a value.
        if equals:
            found[name] = value
    return found


def with_settings(text: str, values: Mapping[str, str]) -> str:
    """Return the text with the given settings replaced in place, or appended if they are new."""
    lines = text.splitlines()
    for name, value in values.items():
        escaped = re.sub(r'["\\]', r"\\\g<0>", value)
        new = f'{name}="{escaped}"'
        places = [place for place, line in enumerate(lines) if re.match(rf"\s*{name}=", line)]
        if places:
            lines[places[-1]] = new  # the last one counts
        else:
            lines.append(new)
    return "\n".join(lines) + "\n"


def disks_of(settings: Mapping[str, str]) -> tuple[str, ...]:
    """Return the disks listed in SBD_DEVICE."""
    return tuple(filter(None, settings.get("SBD_DEVICE", "").split(";")))


def device_disks(*devices: Device) -> list[str]:
    """Return the disks in the parameters of SBD fence devices."""
    values = (each.parameters.get("devices" if each.agent == AGENT else "sbd_device", "") for each in devices)
    return [disk.strip() for value in values for disk in re.split("[,;]", value) if disk.strip()]


def has_automatic_timing(settings: Mapping[str, str]) -> bool:
    """Return whether Pacekeeper maintains the start delay, the fencing delays and the fencing timeout."""
    return settings.get(TIMING) == "auto"


def start_delay_of(settings: Mapping[str, str], msgwait_s: int) -> int:
    """Return how many seconds sbd waits before it starts. For sbd, `yes` and `1` mean msgwait."""
    value = settings.get(START_DELAY)
    return msgwait_s if is_true(value) else interval_ms_or(value) // 1000


def timeouts_in(dump: str) -> dict[str, int]:
    """Return the timeouts in the output of `sbd dump`, in seconds. The result is empty for an uninitialised disk."""
    return {name: int(value) for name, value in re.findall(r"Timeout \((\w+)\)\s*: ([0-9]{1,20})", dump)}


def crashdump_timeout(settings: Mapping[str, str]) -> int:
    """Return the watchdog timeout during a crash dump in seconds, or 0 if none is set."""
    found = _CRASHDUMP_OPTION.findall(settings.get("SBD_OPTS", ""))
    return int(found[-1]) if found else 0


def with_crashdump_timeout(text: str, timeout_s: int) -> str:
    """Return the settings file with the given crash dump timeout, keeping the other options. 0 removes the timeout."""
    settings = read_settings(text)
    if crashdump_timeout(settings) == timeout_s:
        return text
    others = _CRASHDUMP_OPTION.sub("", settings.get("SBD_OPTS", ""))
    return with_settings(text, {"SBD_OPTS": (f"{others} -C {timeout_s}" if timeout_s else others).strip()})


def shortest_msgwait(watchdog_s: int, crashdump_s: int) -> int:
    """Return the time after which a node has certainly been reset by a message or by its watchdog."""
    return 2 * watchdog_s + crashdump_s
