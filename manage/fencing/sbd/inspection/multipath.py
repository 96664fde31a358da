"""Reads the multipath timeouts that can interrupt the access to a disk."""

from __future__ import annotations

import re
from collections.abc import Sequence

from manage.nodes.remote_execution.run_on_nodes import run_on

_TIMEOUT_S = 3.0
_DEVICE_TYPES = ("lsblk", "--inverse", "--noheadings", "--raw", "--output", "TYPE")
_CONFIGURATION = ("multipathd", "show", "config", "local")
_SETTING = re.compile(r'^\s*(\w+)[ \t]+"?([0-9]{1,10})"?$', re.MULTILINE)


def read_multipath_timeouts(node: str, disks: Sequence[str]) -> dict[str, int]:
    """Return a node's multipath timeouts in seconds, by name, without accessing the disks.

    The result is empty if none of `disks` uses multipath or if multipathd does not answer. Of the values for different
    storage arrays, the longest is returned.
    """
    if not disks or "mpath" not in run_on([node], [*_DEVICE_TYPES, *disks], _TIMEOUT_S)[0].out.split():
        return {}
    longest: dict[str, int] = {}
    for name, value in _SETTING.findall(run_on([node], _CONFIGURATION, _TIMEOUT_S)[0].out):
        longest[name] = max(int(value), longest.get(name, 0))
    timeouts: dict[str, int] = {
        name: longest[name] for name in ("max_polling_interval", "fast_io_fail_tmo") if name in longest
    }
    if queueing_s := longest.get("no_path_retry", 0) * longest.get("polling_interval", 0):
        timeouts["no_path_retry * polling_interval"] = queueing_s
    return timeouts
