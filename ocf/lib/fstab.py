"""Reads /etc/fstab, and names the systemd units that are generated from it.

Source: fstab(5), systemd-fstab-generator(8), and "String escaping" in systemd.unit(5).
"""

import os
import re
from dataclasses import dataclass

from ipc.system.start_guard_files import is_guarded
from ocf.lib.block_devices import link_of
from ocf.lib.mounts import unescape
from ocf.lib.system_config_files import rows

_ESCAPED = re.compile(rb"^\.|[^/\w:.]")


@dataclass(frozen=True, slots=True)
class FstabEntry:
    """One line of /etc/fstab."""

    device: str
    directory: str
    options: tuple[str, ...]

    @property
    def mount_unit(self) -> str:
        return f"{_unit_stem(self.directory)}.mount"

    @property
    def units(self) -> list[str]:
        """The units that access the device. systemd runs fsck even if it then skips the mount."""
        automount = [f"{_unit_stem(self.directory)}.automount"] if "x-systemd.automount" in self.options else []
        path = link_of(self.device)
        checks = [f"systemd-fsck@{_unit_stem(path)}.service"] if path.startswith("/dev/") else []
        return [self.mount_unit, *automount, *checks]

    @property
    def is_mounted_at_boot(self) -> bool:
        return "noauto" not in self.options and not is_guarded(self.mount_unit)


def read_fstab() -> list[FstabEntry]:
    """Return the entries that have a mount point."""
    return [
        FstabEntry(unescape(words[0]), os.path.normpath(unescape(words[1])), tuple("".join(words[3:4]).split(",")))
        for words in rows("/etc/fstab")
        if words[2:] and words[1].startswith("/")
    ]


def _unit_stem(path: str) -> str:
    escaped = _ESCAPED.sub(lambda found: b"\\x%02x" % found[0][0], os.fsencode(os.path.normpath(path).strip("/")))
    return escaped.decode("ascii").replace("/", "-") or "-"
