"""Determine how much memory is available to this process."""

from __future__ import annotations

from pathlib import Path

from ipc.files.optional_files import text_or_empty
from ipc.text.integer_parsing import is_number


def memory_left(proc: Path = Path("/proc"), groups: Path = Path("/sys/fs/cgroup")) -> int:
    """Return the bytes available to this process, limited by both system memory and its cgroup."""
    found = [
        int(line.split()[1]) * 1024
        for line in text_or_empty(proc / "meminfo").splitlines()
        if line.startswith("MemAvailable:")
    ]  # fmt: skip
    for line in text_or_empty(proc / "self/cgroup").splitlines():
        if line.startswith("0::/"):
            group = groups / line[4:]
            most, now = text_or_empty(group / "memory.max").strip(), text_or_empty(group / "memory.current").strip()
            if is_number(most) and is_number(now):
                found.append(int(most) - int(now) + _page_cache(group))
    return min(found, default=1 << 40)


def _page_cache(group: Path) -> int:
    """Return the cached file data that counts towards a cgroup's usage, but that the kernel can reclaim."""
    counters = (line.partition(" ") for line in text_or_empty(group / "memory.stat").splitlines())
    return sum(int(value) for name, _, value in counters if name in ("active_file", "inactive_file"))
