"""A cluster of emulated machines. For speed, it is installed and created in namespaces before the emulators boot."""

import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from lab.namespaces.lab import PREFIX
from lab.namespaces.node import LabError
from lab.namespaces.waiting import wait_for
from tests.drivers.testbed.systemd_node import SystemdNode
from tests.lab import debian_site
from tests.lab.plain_site import PlainSite
from tests.lab.qemu.machine import NO_SYSTEMD, SLOW_S, EmulatedMachine, Hub
from tests.lab.qemu.power import PowerStrip
from tests.lab.qemu.system import provide, unavailable
from tests.run import ROOT

_POLL_S = 10
"""The polling interval. Each poll takes an emulated machine several seconds."""
_UNITS = "/etc/systemd/system"
_FILES = {
    "/etc/modules-load.d/watchdog.conf": "softdog\n",
    f"{_UNITS}/systemd-udev-trigger.service.d/disks.conf": (
        "[Service]\nExecStart=\nExecStart=udevadm trigger --action=add --subsystem-match=block --sysname-match=vd*\n"
    ),
    f"{_UNITS}/multi-user.target.d/ssh.conf": "[Unit]\nWants=ssh.service\n",
    "/etc/ssh/sshd_config": "HostKey /root/.ssh/id_ed25519\nKexAlgorithms curve25519-sha256\n",
    "/root/.bashrc": "",
    "/root/.ssh/config": "StrictHostKeyChecking accept-new\n",
}
_NOT_NEEDED = (
    "systemd-binfmt.service", "proc-sys-fs-binfmt_misc.automount", "systemd-journal-flush.service", "getty.target",
    "systemd-tmpfiles-clean.timer", "nfs-blkmap.service", "auth-rpcgss-module.service",
)  # fmt: skip


class EmulatedSite(PlainSite):
    """Nodes node1, node2 and so on, with addresses from 192.0.2.1, and optionally a machine named `client`.

    Each node has a watchdog and root ssh access to the others. The agent `fence_emulated` controls `power`. There is no
    `lab`, so only the methods that run shell commands and wait are available.
    """

    _STATUS = "crm_mon -1rf; journalctl -n 60 --no-pager"

    def __init__(self, machines: Sequence[EmulatedMachine], power: PowerStrip) -> None:
        self.power = power
        self._machines = {machine.name: machine for machine in machines}

    @property
    def names(self) -> list[str]:
        return [name for name in self._machines if name != "client"]

    def __getitem__(self, name: str) -> EmulatedMachine:
        return self._machines[name]

    def _run(self, script: str, on: str, stdin: str, *, check: bool) -> str:
        done = self._node(on).run(script, stdin)
        assert not check or done.returncode == 0, f"{on}: {script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def _poll(self, what: str, holds: Callable[[], object]) -> None:
        wait_for(what, holds, SLOW_S, pause_s=_POLL_S)

    def wait_online(self, *names: str, on: str = "") -> None:
        """Wait until all nodes have booted, and the given nodes or all nodes are online."""
        self.everywhere("until [ -S /run/systemd/private ]; do sleep 1; done")
        self.everywhere("systemctl start multi-user.target")  # waits for the boot without polling
        super().wait_online(*names, on=on)


@contextmanager
def emulated(
    count: int, *, packages: Sequence[str] = (), disks: Sequence[str] = (), own_disks: Sequence[str] = (),
    disk_mb: int = 16, client: bool = False,
    before: Callable[[debian_site.Site], object] = lambda site: None, engine: str = "",
) -> Iterator[EmulatedSite]:  # fmt: skip
    """Yield newly booted emulated nodes, or skip the test if a prerequisite is missing.

    `disks` names empty shared disks, and `own_disks` empty local disks of each node. `before` runs while the nodes are
    still in namespaces, which is faster for steps that need no separate kernel.
    """
    if reason := unavailable():
        pytest.skip(reason)
    try:
        system = provide(ROOT / "build/emulated")
    except LabError as error:
        pytest.skip(f"needs Debian's kernel: {error}")
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix=PREFIX)))
        hub = Hub(directory / "hub")
        stack.callback(hub.close)
        nodes = [EmulatedMachine(directory, f"node{number}", number, system, hub) for number in range(1, count + 1)]
        machines = [*nodes, *([EmulatedMachine(directory, "client", 9, system, hub, NO_SYSTEMD)] if client else [])]
        _form(nodes, packages, before, engine)
        _let_root_in(nodes, directory / "key")
        for node in nodes:
            node.disks |= {name: _empty(directory / name, disk_mb) for name in disks}
            node.disks |= {name: _empty(node.directory / name, disk_mb) for name in own_disks}
        hosts = "".join(f"{each.address} {each.name}\n" for each in machines)
        power = PowerStrip(directory, nodes)
        for machine in machines:
            machine.write({"/etc/hosts": f"127.0.0.1 localhost\n{hosts}"})
            stack.callback(machine.power_cut)
            machine.power_on()
        stack.callback(power.close)
        for machine in machines:
            machine.wait_boot(1)
        yield EmulatedSite(machines, power)


def _form(
    nodes: Sequence[EmulatedMachine], packages: Sequence[str], before: Callable[[debian_site.Site], object], engine: str
) -> None:
    with debian_site.cluster(len(nodes), packages=packages, fencing=False, engine=engine) as site:
        site.everywhere("getent passwd sshd || useradd --system sshd")
        before(site)
        site.everywhere("systemctl stop heartbeat")
        for node in nodes:
            site.power_cut(node.name)
            _take_files(site[node.name], node)
            for file in (node.first / "etc/ha.d/ha.cf", *node.files.glob("etc/corosync/corosync.conf")):
                file.write_text(re.sub(r"172\.16\.20\.3(\d)", r"192.0.2.\1", file.read_text()))


def _take_files(source: SystemdNode, node: EmulatedMachine) -> None:
    """Copy a namespace node's changed files to an emulated machine, and adapt its units to a separate kernel."""
    subprocess.run(["cp", "-a", *(source.file(name) for name in ("etc", "usr", "var")), node.files], check=True)
    shutil.rmtree(node.files / "etc/systemd/system", ignore_errors=True)
    for name in ("etc/ha.d", "var/lib/pacekeeper"):
        (node.first / name).parent.mkdir(parents=True, exist_ok=True)
        (node.files / name).rename(node.first / name)
    units = node.first / _UNITS.lstrip("/")
    shutil.copytree(source.directory / "units", units, symlinks=True)
    (units / "systemd-modules-load.service").unlink()
    node.write({**_FILES, **{f"{_UNITS}/{name}": "" for name in _NOT_NEEDED}})


def _let_root_in(nodes: Sequence[EmulatedMachine], key: Path) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    files = {"id_ed25519": key.read_text(), "authorized_keys": key.with_suffix(".pub").read_text()}
    for node in nodes:
        node.write({f"/root/.ssh/{name}": text for name, text in files.items()}, 0o600)


def _empty(disk: Path, size_mb: int) -> Path:
    with disk.open("ab") as file:
        file.truncate(size_mb << 20)
    return disk
