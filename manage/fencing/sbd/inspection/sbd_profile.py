"""The timeouts that `crm cluster init -s` writes to new SBD disks, which crmsh's profiles.yml can override."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.fencing.devices.fence_agent_detection import suggest_agents
from manage.fencing.sbd.inspection.disks_and_daemons import DEFAULTS
from stonith.sbd import shortest_msgwait

_FILE = "etc/crm/profiles.yml"
_AZURE = "microsoft-azure"
_PROFILE_BY_AGENT = {
    "fence_azure_arm": _AZURE,
    "fence_aws": "amazon-web-services",
    "fence_gce": "google-cloud-platform",
}
_WATCHDOG_S = {"default": 15, _AZURE: 60}
_KEYS = {"sbd.watchdog_timeout": "watchdog", "sbd.msgwait": "msgwait"}


def initial_timeouts(root: Path = Path("/")) -> dict[str, int]:
    """Return the timeouts for this machine's platform. `root` is the filesystem root. Raises Failure."""
    platforms = [_PROFILE_BY_AGENT[each.agent] for each in suggest_agents(root) if each.agent in _PROFILE_BY_AGENT]
    chosen: dict[str, int] = {}
    for profile in ("default", *platforms):
        if profile in _WATCHDOG_S:
            chosen["watchdog"] = max(_WATCHDOG_S[profile], chosen.get("watchdog", 0))
        chosen.update(_read(root / _FILE, profile))
    return {**DEFAULTS, "msgwait": shortest_msgwait(chosen["watchdog"], 0), **chosen}


def _read(path: Path, profile: str) -> Iterator[tuple[str, int]]:
    try:
        lines = path.read_text("utf-8-sig", "replace").splitlines()
    except FileNotFoundError:
        return
    except OSError as error:
        raise Failure(exit_codes.CONFIG, f"cannot read {path}: {error.strerror}") from None
    section = ""
    for number, line in enumerate(lines, 1):
        key, _, value = (part.strip(" \t\"'") for part in line.partition("#")[0].partition(":"))
        if key and not line[0].isspace():
            section = key
            if section == profile and value:
                raise Failure(exit_codes.CONFIG, f"{path}:{number}: put each setting of '{key}' on its own line")
        elif section == profile and key in _KEYS:
            if not re.fullmatch("[1-9][0-9]{0,4}", value):
                raise Failure(exit_codes.CONFIG, f"{path}:{number}: {key} must be a number of seconds above 0")
            yield _KEYS[key], int(value)
