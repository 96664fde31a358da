"""Two systemd nodes that fence each other with the real sbd and the settings of `crm cluster init -s`.

To protect the host, sbd has no watchdog and exits where it would reset its machine. The lab then cuts the node's power.
"""

import json
import os
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from heartbeat.messages import Engine
from lab.namespaces.lab import Lab
from lab.namespaces.node import COMMANDS, LabError
from tests.drivers.testbed import journal, systemd_node
from tests.drivers.testbed.systemd_node import SystemdNode

NODES = ("n1", "n2")
DISK = "/dev/sbd"
_UNITS = {
    "sbd.service.d/harmless.conf": (
        "[Service]\nExecStartPre=/bin/sh /lab/devices\nExecStart=\n"
        "ExecStart=/usr/bin/env SBD_MOVE_TO_ROOT_CGROUP=no /usr/sbin/sbd -R -W -W -Z -Z -p /run/sbd.pid watch\n"
    ),
    "corosync.service.d/harmless.conf": "[Service]\nRestrictRealtime=yes\n",
}
_DEVICES = """\
set -e
[ ! -e /proc/sys/kernel/sysrq ] || mount --bind /dev/null /proc/sys/kernel/sysrq
[ -e /dev/watchdog ] || ln -s null /dev/watchdog
[ -e {disk} ] || mknod {disk} b {major} {minor}
"""
_SERVICE = """\
primitive db ocf:lab:Logged params lab=/lab op monitor interval=10s
primitive web ocf:pacekeeper:Dummy op monitor interval=10s
group service web db meta resource-stickiness=100
"""
_POLL_S = 0.1
_COMMAND_POLL_S = 2.0


def unavailable() -> str:
    """Return the reason why this host cannot run the pair, or an empty string if it can."""
    is_installed = shutil.which("sbd") and shutil.which("fence_sbd")
    return systemd_node.unavailable() if is_installed else "needs sbd and fence-agents"


class SbdPair:
    """A running pair with one service. Nodes are reset and booted only while a method of this class waits."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.nodes = {name: node for name, node in lab.nodes.items() if isinstance(node, SystemdNode)}
        self.resets: list[str] = []
        """The nodes that sbd has reset, in order."""
        self.flush_s = 0.0
        """How long a node keeps running after sbd has read its message. sbd flushes all filesystems first."""
        self.boot_s: float | None = 0.0
        """The time from a crash or reset until systemd starts. With None, the node stays off."""
        self._sbd_seen_at: dict[str, float] = {}
        self._off_since: dict[str, float] = {}

    def run(self, script: str, on: str = NODES[0], *, check: bool = True) -> str:
        """Run a shell script on a node and return its output, including errors."""
        return self.nodes[on].run(["sh", "-ec", f"exec 2>&1\n{script}"], check=check).stdout

    def starts(self) -> list[journal.JournalLine]:
        """Return the completed starts of the service."""
        return [each for each in journal.read(self.lab.journal) if each.what == "start-end"]

    def estimate_s(self, name: str) -> float:
        """Return the downtime that `crm cluster drill` predicts for the loss of a node."""
        (fate,) = json.loads(self.run(f"crm cluster drill {name} --json", check=False))["fates"]
        return int(fate["away_ms"]) / 1000

    def crash(self, name: str) -> float:
        """Crash the active node, and return the seconds until the service runs again."""
        before = len(self.starts())
        crashed_at = self._cut_power(name)
        self.wait("the service runs again", lambda: len(self.starts()) > before)
        return self.starts()[-1].at - crashed_at

    def settle(self) -> None:
        """Wait until both nodes are online and the cluster is idle."""

        def is_online() -> bool:
            if not all(node.runs("heartbeat") for node in self.nodes.values()):
                return False
            time.sleep(_COMMAND_POLL_S)
            return f"Online: [ {' '.join(NODES)} ]" in self.run("crm_mon -1", check=False)

        self.wait("both nodes are online", is_online)
        self.run("crm cluster wait_for_startup 300")

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        """Wait for a condition, and meanwhile reset and boot the nodes. Raises `WaitTimeout`."""

        def poll() -> bool:
            time.sleep(_POLL_S)
            for name in self.nodes:
                self._update_power(name)
            return condition()

        self.lab.wait_for(what, poll)

    def _update_power(self, name: str) -> None:
        now = time.monotonic()
        if name in self._off_since:
            if self.boot_s is not None and now >= self._off_since[name] + self.boot_s:
                del self._off_since[name]
                self.nodes[name].boot()
        elif self.nodes[name].runs("sbd"):
            if self.nodes[name].runs("heartbeat"):  # While sbd.service starts, its cgroup can be empty.
                self._sbd_seen_at[name] = now
        elif name in self._sbd_seen_at and now >= self._sbd_seen_at[name] + self.flush_s:
            self.resets.append(name)
            self._cut_power(name)

    def _cut_power(self, name: str) -> float:
        self._sbd_seen_at.pop(name, None)
        self._off_since[name] = time.monotonic()
        return self.lab.power_cut(name)


@contextmanager
def sbd_pair(deadtime_s: int, engine: Engine | None = None, commands: Path = COMMANDS) -> Iterator[SbdPair]:
    """Yield an idle pair that runs the installation in `commands`. Raises LabError, also if the service ran twice."""
    with Lab.create(NODES, SystemdNode, engine=engine) as lab:
        pair, number = SbdPair(lab), os.stat(lab.shared_disk(8)).st_rdev
        devices = _DEVICES.format(disk=DISK, major=os.major(number), minor=os.minor(number))
        (lab.directory / "devices").write_text(devices)
        times = f"keepalive {deadtime_s * 1000 // 6}ms\ndeadtime {deadtime_s}\ninitdead {max(30, 2 * deadtime_s)}\n"
        ha_cf = f"logfile /var/log/ha-log\n{times}bcast eth0\nnode {' '.join(NODES)}\n"
        lab.write_cluster_files(ha_cf, f"auth 1\n1 aes256-gcm {'5a' * 32}\n")
        for node in pair.nodes.values():
            node.commands = commands
            unit = f"[Service]\nEnvironment=PATH={node.environment()['PATH']}\n"
            unit += "[Unit]\nRequires=corosync.service\n" if lab.engine == "corosync" else ""
            node.install_units({**_UNITS, "heartbeat.service.d/path.conf": unit})
        lab.boot()
        pair.settle()
        for name in NODES:
            # If the host has crmsh, its profile would replace the default timeouts.
            pair.run("sh /lab/devices; [ ! -d /etc/crm ] || mount -t tmpfs none /etc/crm", name)
        pair.run(f"dd if=/dev/zero of={DISK} bs=1M count=1 conv=fsync; crm cluster init sbd -y -s {DISK}")
        pair.run(f"crm configure load update - <<END\n{_SERVICE}END")
        pair.settle()
        yield pair
        if twice := journal.double_starts(journal.read(lab.journal)):
            raise LabError(twice[0])
