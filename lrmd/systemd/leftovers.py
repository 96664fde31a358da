"""Ends the processes of a stopping resource that systemd does not end in time."""

import contextlib
import math
import os
import re
import signal
import time
from collections.abc import Collection

from ipc.files.optional_files import text_or_empty
from lrmd.systemd.resource_units import is_needed_by_machine
from lrmd.unit_advice import MARGIN_S

KEEP_VALUES = dict.fromkeys(("yes", "true", "1", "on", "y"), True) | dict.fromkeys(
    ("no", "false", "0", "off", "n"), False
)
_HOSTS_OTHERS = re.compile(
    r"(sshd?|dropbear|xrdp(-sesman)?|crond?|cronie|anacron|atd|libvirtd|virt(qemu|lxc|xen|network)d|docker|containerd"
    r"|crio|podman|lxc|lxd|incus|kubelet|k3s(-agent)?|nomad|slurmd)(@.*)?\.service"
)
"""The units whose leftover processes are logins, jobs, virtual machines or containers."""
_KILL_AGAIN_S = 1.0
"""The pause between two rounds of SIGKILL, in which `ExecStopPost=` can run."""


def keeps_processes(unit: str, setting: str) -> bool:
    """Return whether a unit's processes may outlive it. `setting` is the parameter `keep_processes`, or ""."""
    return KEEP_VALUES.get(setting.lower(), bool(_HOSTS_OTHERS.fullmatch(unit)) or is_needed_by_machine(unit))


class Terminator:
    """Sends the signals of one stop operation, whose timeout is `timeout_s`."""

    def __init__(self, timeout_s: float) -> None:
        # A failed stop fences the node, which would kill these processes together with all others. Until shortly before
        # that, they may save their data.
        self.margin_from = time.monotonic() + timeout_s - min(MARGIN_S, timeout_s / 3)
        """The start of the last part of the timeout, which is reserved for killing the processes."""
        self._kill_at = self.margin_from
        self._terminated: set[int] = set()
        self._io_counters: list[str] = []
        self._last_io = time.monotonic()

    def advance(self, processes: Collection[int], abandoned: Collection[int], idle_limit_s: float = math.inf) -> None:
        """Send the signals that are due. `abandoned` are the processes whose unit systemd has finished stopping.

        The processes are killed early if none of them has read or written anything for `idle_limit_s`.
        """
        now = time.monotonic()
        if idle_limit_s < math.inf:
            counters = [text_or_empty(f"/proc/{pid}/io") for pid in sorted(processes)]
            if counters != self._io_counters:
                self._io_counters, self._last_io = counters, now
        if now >= self._kill_at or now - self._last_io >= idle_limit_s:
            _send(signal.SIGKILL, processes)
            self._kill_at, self._last_io = max(self._kill_at, now + _KILL_AGAIN_S), now
        elif new := set(abandoned) - self._terminated:
            # Only the first survivors get SIGTERM. Later processes are their helpers, which may be saving data.
            parents = {pid for pid in new if _parent_of(pid) not in self._terminated}
            _send(signal.SIGTERM, parents)
            _send(signal.SIGCONT, parents)
            self._terminated |= new


def _parent_of(pid: int) -> int:
    found = re.search(r"^PPid:\s*(\d+)", text_or_empty(f"/proc/{pid}/status"), re.MULTILINE)
    return int(found[1]) if found else 0


def _send(number: signal.Signals, pids: Collection[int]) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)
