"""Realistic test machines with systemd, unmodified Debian packages and the Pacekeeper package."""

import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from tests.drivers.testbed.journal import double_starts, read
from tests.drivers.testbed.systemd_node import BARE, SystemdNode, unavailable
from tests.lab import debian_13, debian_package, shared_install
from tests.lab.containers import download
from tests.lab.plain_site import DEADTIME_S, PlainSite, init_line

_AS_INSTALLED = "rm -f /usr/sbin/policy-rc.d /var/lib/man-db/auto-update"
"""Lets packages start services, which container images prevent, and disables the slow man-db update."""

_ADD_PACKAGES = """
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
echo 'postfix postfix/main_mailer_type select Local only' | debconf-set-selections
DEBIAN_FRONTEND=noninteractive dpkg --force-unsafe-io --install /lab/packages/*.deb
rm /usr/sbin/policy-rc.d
"""
_SSH = """\
install -d -m 700 .ssh; cp /lab/id_rsa .ssh; cp /lab/id_rsa.pub .ssh/authorized_keys
echo 'StrictHostKeyChecking accept-new' >.ssh/config
"""


class Site(PlainSite):
    """Nodes node1, node2 and so on, which boot systemd and install packages."""

    def __init__(self, lab: Lab, packages: Sequence[str], units: Mapping[str, str | None]) -> None:
        super().__init__(lab)
        self._power_socket = "/lab/power"
        self._packages = packages
        self._units = units
        self._sharing: set[str] = set()
        for name in lab.nodes:
            self._prepare(name)

    def __getitem__(self, name: str) -> SystemdNode:
        node = self.lab[name]
        assert isinstance(node, SystemdNode)
        return node

    def _prepare(self, name: str) -> None:
        self[name].install_units({**BARE, **self._units})
        self[name].commands = Path("/usr/sbin")
        for package in self._packages:
            self[name].enable_as_packaged(package)

    # -- a cluster ---------------------------------------------------------------------------------------------------

    def bring(self, file: Path) -> str:
        """Copy a file to the shared directory and return its path on the nodes."""
        shutil.copy(file, self.lab.directory)
        return f"/lab/{file.name}"

    def add_packages(self, *wanted: str) -> None:
        """Install Debian packages that the host lacks on every node, without starting their services."""
        simulation = ["apt-get", "--simulate", "--no-install-recommends", "install", *wanted]
        output = subprocess.run(simulation, capture_output=True, text=True, check=False).stdout
        (directory := self.lab.directory / "packages").mkdir()
        download(directory, *{*wanted, *re.findall(r"(?m)^Inst (\S+)", output)})
        self.everywhere(_ADD_PACKAGES)

    def allow_ssh(self) -> None:
        """Allow root to use ssh between all nodes. `packages` must include openssh-server."""
        self.do("ssh-keygen -q -t rsa -b 2048 -N '' -f /lab/id_rsa")
        self.everywhere(_SSH)

    def prepare_package(self, package: Path | None = None) -> str:
        """Return the nodes' path of `package`, which defaults to this checkout's package for their distribution."""
        return self.bring(self._prepared_package(package))

    def _prepared_package(self, package: Path | None) -> Path:
        if isinstance(self[self.names[0]], debian_13.Debian13Node):
            return package or debian_13.package()
        return package or debian_package.current()

    def install(self, names: Iterable[str] = (), package: Path | None = None, *, shared: bool = True) -> None:
        """Install the Pacekeeper package. With `shared`, new nodes share the libraries of this checkout's package."""
        names = list(names or self.names)
        file = self._prepared_package(package)
        linked = [name for name in names if shared and not package and shared_install.link_libraries(file, self[name])]
        self._sharing = self._sharing - set(names) | set(linked)
        if linked:
            outline = self.bring(shared_install.outline(file))
            self.everywhere(f"dpkg --force-unsafe-io {shared_install.DPKG_OPTION} --install {outline}", linked)
        if others := [name for name in names if name not in linked]:
            self.everywhere(f"dpkg --force-unsafe-io --install {self.bring(file)}", others)

    def _init(self, names: Sequence[str], engine: str) -> str:
        first = names[0]
        for name in self._sharing & set(names):
            shared_install.register_diversions(self[name], keeps_corosync=engine == "corosync")
        if first in self._sharing or engine == "corosync":
            return super()._init(names, engine)
        self.do(f"{init_line(engine)}; crm cluster add --withdraw", first)  # releases before 1.0.0 lack --deadtime
        self.be_patient(first)
        return ""

    def be_patient(self, *names: str) -> None:
        """Restart the given nodes, or all nodes, with timeouts that tolerate a busy host."""
        times = f"s/^deadtime .*/deadtime {DEADTIME_S}/; s/^warntime .*/warntime 6/; s/^keepalive .*/keepalive 1/"
        for name in names or self.names:
            self.do(f"sed -i '{times}; s/^initdead .*/initdead 60/' /etc/ha.d/ha.cf; systemctl restart heartbeat", name)
            self.wait_online(*names, on=name)

    # -- power -------------------------------------------------------------------------------------------------------

    def boot(self, *names: str) -> None:
        """Power on the given nodes, or all nodes, and wait until systemd responds."""
        for name in names or self.names:
            if not self[name].is_on:
                self[name].boot()
        for name in names or self.names:
            self.lab.wait_for(f"{name} has booted", self[name].has_booted)
            self.do(_AS_INSTALLED, name)

    def power_off(self, name: str, command: str = "systemctl poweroff") -> None:
        """Shut a node down and wait until its PID 1 has exited."""
        self.ask(command, name)
        self.wait(f"{name} is off", lambda: not self[name].is_on)
        self.lab.power_cut(name)

    def reboot(self, name: str) -> None:
        """Run `systemctl reboot` and wait until systemd responds again."""
        self.power_off(name, "systemctl reboot")
        self.boot(name)

    def power_cut(self, name: str) -> None:
        """Cut a node's power. A reset by the fence device powers it on again."""
        self.lab.power_cut(name)

    def replace(self, name: str) -> None:
        """Replace a node with a new, powered-off machine that has the same name and address."""
        self.power_cut(name)
        node = self[name]
        given = ("/etc/hosts", "/etc/hostname", "/usr/sbin/fence_lab", "/usr/lib/ocf/resource.d/lab/Logged")
        by_the_lab = {path: (node.file(path).read_bytes(), node.file(path).stat().st_mode) for path in given}
        old_disk = Path(tempfile.mkdtemp(dir=node.directory))  # a slow deletion would race with fencing
        for folder in ("own", "work", "units"):
            (node.directory / folder).rename(old_disk / folder)
        for path, (content, mode) in by_the_lab.items():
            node.file(path).parent.mkdir(parents=True, exist_ok=True)
            node.file(path).write_bytes(content)
            node.file(path).chmod(mode)
        self._prepare(name)

    def add(self) -> str:
        """Add and boot a new machine, and return its name."""
        name = self.lab.add_node(f"node{len(self.names) + 1}").name
        self._prepare(name)
        self.boot(name)
        return name


@contextmanager
def machines(
    count: int = 2,
    *,
    packages: Sequence[str] = (),
    units: Mapping[str, str | None] | None = None,
    kind: type[SystemdNode] = SystemdNode,
) -> Iterator[Site]:
    """Yield booted machines without Pacekeeper, or skip the test if a prerequisite is missing.

    The machines have all of their image's packages, but only the units of `packages` are enabled. `units` holds more
    files for /etc/systemd/system. On exit, assert that no `ocf:lab:Logged` resource was active on two nodes at once.
    """
    if reason := unavailable():
        pytest.skip(reason)
    installed = kind.image() / "var/lib/dpkg/info"
    if missing := [name for name in ("dpkg", *packages) if not (installed / f"{name}.list").exists()]:
        pytest.skip(f"needs Debian's {', '.join(missing)}")
    with Lab.create([f"node{number}" for number in range(1, count + 1)], kind) as lab:
        site = Site(lab, packages, units or {})
        site.boot()
        yield site
        assert double_starts(read(lab.journal)) == []


@contextmanager
def cluster(
    count: int = 2,
    *,
    packages: Sequence[str] = (),
    units: Mapping[str, str | None] | None = None,
    fencing: bool = True,
    engine: str = "",
) -> Iterator[Site]:
    """Like `machines`, but also install Pacekeeper and create a cluster."""
    with machines(count, packages=packages, units=units) as site:
        site.install()
        site.form(fencing=fencing, engine=engine)
        yield site
