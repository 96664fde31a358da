"""Realistic test machines with systemd, unmodified Debian packages and the Pacekeeper package."""

import os
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path

import pexpect
import pytest

from lab.namespaces.journal import double_starts, read
from lab.namespaces.lab import Lab
from lab.namespaces.node import HANGS_S
from lab.namespaces.systemd_node import BARE, SystemdNode, unavailable
from lab.outage import Recording
from tests.lab import debian_13, debian_package, shared_install
from tests.lab.failover_readiness import assert_ready_to_fail_over
from tests.manual import Block
from tests.run import ROOT

DEADTIME_S = 12
"""Long enough for nodes that share the CPUs of a busy host."""
_LOOK_S = 0.3
"""The polling interval. Each poll runs a command that competes with the nodes for CPU time."""
_AS_INSTALLED = "rm -f /usr/sbin/policy-rc.d /var/lib/man-db/auto-update"
"""Lets packages start services, which container images prevent, and disables the slow man-db update."""

_SSH = """\
install -d -m 700 .ssh; cp /lab/id_rsa .ssh; cp /lab/id_rsa.pub .ssh/authorized_keys
echo 'StrictHostKeyChecking accept-new' >.ssh/config
"""


class Site:
    """Nodes node1, node2 and so on. By default, commands run on the first node that is powered on."""

    def __init__(self, lab: Lab, packages: Sequence[str], units: Mapping[str, str | None]) -> None:
        self.lab = lab
        self._packages = packages
        self._units = units
        self._sharing: set[str] = set()
        for name in lab.nodes:
            self._prepare(name)

    def __getitem__(self, name: str) -> SystemdNode:
        node = self.lab[name]
        assert isinstance(node, SystemdNode)
        return node

    @property
    def names(self) -> list[str]:
        return list(self.lab.nodes)

    def _prepare(self, name: str) -> None:
        self[name].install_units({**BARE, **self._units})
        self[name].commands = Path("/usr/sbin")
        for package in self._packages:
            self[name].enable_as_packaged(package)

    # -- typing ------------------------------------------------------------------------------------------------------

    def do(self, what: str | Block, on: str = "", *, stdin: str = "") -> str:
        """Run a script or a block from the manual as root and return its output. Every command must succeed."""
        script = what if isinstance(what, str) else "\n".join(what.commands)
        environment = {"HOME": "/root", "DEBIAN_FRONTEND": "noninteractive"}
        return self._node(on).run(["bash", "-ec", f"cd\n{script}"], stdin=stdin, env=environment).stdout

    def everywhere(self, what: str | Block, names: Iterable[str] = ()) -> list[str]:
        """Run `do` in parallel on the given nodes, or on all nodes."""
        with ThreadPoolExecutor() as pool:
            return list(pool.map(lambda name: self.do(what, name), names or self.names))

    def ask(self, line: str, on: str = "") -> str:
        """Run a command and return its combined output, ignoring the exit code."""
        return self._node(on).run(["bash", "-c", f"exec 2>&1\n{line}"], check=False).stdout

    def typed(self, line: str, on: str = "", answers: Sequence[str] = ("",) * 4) -> str:
        """Run a command on a terminal with `answers` typed ahead, and return its output. It must succeed."""
        node = self._node(on)
        command = node.command(["sh", "-c", line])
        terminal = pexpect.spawn(command[0], command[1:], env={**os.environ, **node.environment()}, encoding="utf-8")
        terminal.send("".join(f"{answer}\r" for answer in answers))
        terminal.expect(pexpect.EOF, timeout=HANGS_S)
        terminal.close()
        assert terminal.exitstatus == 0, terminal.before
        return terminal.before

    def configure(self, lines: str | Block) -> str:
        """Load and commit `crm configure` lines. Return the output, including warnings."""
        return self.do("crm configure load update - 2>&1", stdin=lines if isinstance(lines, str) else lines.text)

    def _node(self, name: str) -> SystemdNode:
        return self[name or next(each for each in self.names if self[each].is_on)]

    # -- a cluster ---------------------------------------------------------------------------------------------------

    def bring(self, file: Path) -> str:
        """Copy a file to the shared directory and return its path on the nodes."""
        shutil.copy(file, self.lab.directory)
        return f"/lab/{file.name}"

    def allow_ssh(self) -> None:
        """Allow root to use ssh between all nodes. `packages` must include openssh-server."""
        self.do("ssh-keygen -q -t rsa -b 2048 -N '' -f /lab/id_rsa")
        self.everywhere(_SSH)

    def prepare_package(self, names: Iterable[str] = (), package: Path | None = None) -> str:
        """Return the nodes' path of `package`, which defaults to this checkout's package for their distribution.

        If the package needs the tests' Python and the distribution has another version, install that Python.
        """
        return self.bring(self._prepared_package(names, package))

    def _prepared_package(self, names: Iterable[str], package: Path | None) -> Path:
        if isinstance(self[self.names[0]], debian_13.Debian13Node):
            return package or debian_13.package()
        if not debian_package.PYTHON.exists():
            self.everywhere(f"dpkg --force-unsafe-io --install {self.bring(debian_package.interpreter())}", names)
        return package or debian_package.current()

    def install(self, names: Iterable[str] = (), package: Path | None = None, *, shared: bool = True) -> None:
        """Install the Pacekeeper package. With `shared`, new nodes share the libraries of this checkout's package."""
        names = list(names or self.names)
        file = self._prepared_package(names, package)
        linked = [name for name in names if shared and not package and shared_install.link_libraries(file, self[name])]
        self._sharing = self._sharing - set(names) | set(linked)
        if linked:
            outline = self.bring(shared_install.outline(file))
            self.everywhere(f"dpkg --force-unsafe-io {shared_install.DPKG_OPTION} --install {outline}", linked)
        if others := [name for name in names if name not in linked]:
            self.everywhere(f"dpkg --force-unsafe-io --install {self.bring(file)}", others)

    def form(self, names: Sequence[str] = (), *, fencing: bool = True, engine: str = "") -> None:
        """Create a cluster with `init` and `join`. With `fencing`, also configure the fence device `power`."""
        first, *others = names or self.names
        for name in self._sharing & {first, *others}:
            shared_install.register_diversions(self[name], keeps_corosync=engine == "corosync")
        init = "pacekeeper crm cluster init -y" + (f" --engine {engine}" if engine else "")
        init += " $(pacekeeper crm help cluster init | grep -om1 -e --fast-failover)"  # implied in older releases
        if engine == "corosync":  # Corosync's own timeouts are long enough
            invitation = self.do(init, first)
        elif first in self._sharing:
            invitation = self.do(f"{init} --deadtime {DEADTIME_S}", first)
        else:  # releases before 1.0.0 lack that option
            invitation = ""
            self.do(f"{init}; crm cluster add --withdraw", first)
            self.be_patient(first)
        for name in others:
            self.do(f"pacekeeper {join_line(invitation or self.do('crm cluster add', first))} -y", name)
            invitation = ""
        if invitation:
            self.do("crm cluster add --withdraw", first)
        self.wait_online(first, *others, on=first)
        if fencing:
            hosts = " ".join(self.names)
            self.do(
                f"crm configure primitive power stonith:fence_lab socket=/lab/power pcmk_host_list='{hosts}'", first
            )

    def be_patient(self, *names: str) -> None:
        """Restart the given nodes, or all nodes, with timeouts that tolerate a busy host."""
        times = f"s/^deadtime .*/deadtime {DEADTIME_S}/; s/^warntime .*/warntime 6/; s/^keepalive .*/keepalive 1/"
        for name in names or self.names:
            self.do(f"sed -i '{times}; s/^initdead .*/initdead 60/' /etc/ha.d/ha.cf; systemctl restart heartbeat", name)
            self.wait_online(*names, on=name)

    # -- waiting -----------------------------------------------------------------------------------------------------

    def wait(self, what: str, holds: Callable[[], object]) -> None:
        """Wait for a condition. On timeout, the error includes the cluster status and the end of each log."""
        wait_asking(self.lab, self.ask, what, holds, _LOOK_S)

    def says(self, line: str, *words: str, on: str = "") -> None:
        """Wait until a command's output contains all of `words`."""
        self.wait(f"'{line}' says {words}", lambda: all(map(self.ask(line, on).__contains__, words)))

    def wait_online(self, *names: str, on: str = "") -> None:
        """Wait until exactly the given nodes, or all nodes, are online."""
        self.says("crm_mon -1", f"Online: [ {' '.join(sorted(names or self.names))} ]", on=on)

    def where(self, resource: str, on: str = "") -> list[str]:
        """Return the nodes on which the cluster reports the resource as running."""
        lines = self.ask(f"crm_resource --locate -r {resource}", on).splitlines()
        return sorted(line.partition("is running on: ")[2].split()[0] for line in lines if "is running on: " in line)

    def wait_running(self, resource: str, *, but_on: str = "", on: str = "") -> str:
        """Wait until the resource runs on a node other than `but_on`, and return that node."""
        found: list[str] = []

        def runs() -> bool:
            found[:] = self.where(resource, on)
            return bool(found) and but_on not in found

        self.wait(f"{resource} runs" + (f", but not on {but_on}" if but_on else ""), runs)
        return found[0]

    def settle(self, on: str = "") -> None:
        """Wait until the cluster is idle."""
        self.do(f"crm cluster wait_for_startup {HANGS_S:.0f}", on)

    def assert_ready_to_fail_over(self, on: str = "") -> dict:
        """Assert that health reports no obstacle to a failover, and return its JSON document."""
        self.settle(on)
        return assert_ready_to_fail_over(self._node(on))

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

    # -- from outside ------------------------------------------------------------------------------------------------

    @contextmanager
    def client(self, address: str, port: int = 80, closed_port: int | None = None) -> Iterator[Recording]:
        """Run a client (`lab.probe`) that sends requests continuously, and yield the recording of its results."""
        if not self.lab.client.is_on:
            self.lab.client.boot()
        ports = [str(port), *([str(closed_port)] if closed_port else [])]
        command = ["env", f"PYTHONPATH={ROOT}", sys.executable, "-m", "lab.probe", address, *ports]
        with closing(Recording(self.lab.client.spawn(command))) as recording:
            yield recording


def wait_asking(lab: Lab, ask: Callable[[str], str], what: str, holds: Callable[[], object], pause_s: float) -> None:
    """Poll until a condition holds. On failure, use `ask` to add the cluster status to the error."""

    def looked() -> bool:
        if holds():
            return True
        time.sleep(pause_s)
        return False

    try:
        lab.wait_for(what, looked)
    except BaseException as error:
        if any(node.is_on for node in lab.nodes.values()):
            error.add_note(ask("timeout 20 crm_mon -1rfA -m2"))
        raise


def join_line(said: str) -> str:
    """Extract the join command from the output of `crm cluster init` or `crm cluster add`."""
    (line,) = (line.strip() for line in said.splitlines() if line.strip().startswith("crm cluster join "))
    return line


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
