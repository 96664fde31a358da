"""Runs commands on the nodes of a lab, and waits for their results. This class needs no systemd."""

import os
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pexpect
import pytest

from lab.namespaces.lab import Lab, available
from lab.namespaces.node import HANGS_S, LabError, Node
from lab.outage import Recording
from tests.drivers.testbed.journal import double_starts, read
from tests.lab.conftest import KEYS, ha_cf
from tests.lab.failover_readiness import assert_ready_to_fail_over
from tests.lab.wizard_pages import Page
from tests.manual import Block
from tests.run import ROOT

DEADTIME_S = 12
"""Long enough for nodes that share the CPUs of a busy host."""
_POLL_S = 0.3
"""The polling interval. Each poll runs a command that competes with the nodes for CPU time."""


class PlainSite:
    """The nodes of a lab. By default, commands run on the first node that is powered on.

    `debian_site.Site` adds systemd and packages, and `EmulatedSite` runs the commands on emulated machines.
    """

    _STATUS = "timeout 20 crm_mon -1rfA -m2"
    """The command whose output is added to the error of a failed wait."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self._power_socket = f"{lab.directory}/power"

    def __getitem__(self, name: str) -> Node:
        return self.lab[name]

    @property
    def names(self) -> list[str]:
        return list(self.lab.nodes)

    # Commands

    def do(self, what: str | Block, on: str = "", *, stdin: str = "") -> str:
        """Run a script or a block from the manual as root and return its stdout. Every command must succeed."""
        return self._run(f"set -e; cd\n{_script(what)}", on, stdin, check=True)

    def transcript(self, what: str | Block, on: str = "", *, stdin: str = "") -> str:
        """Like `do`, but return stdout and stderr combined."""
        return self.do(f"exec 2>&1\n{_script(what)}", on, stdin=stdin)

    def everywhere(self, what: str | Block, names: Iterable[str] = ()) -> list[str]:
        """Run `do` in parallel on the given nodes, or on all nodes."""
        with ThreadPoolExecutor() as pool:
            return list(pool.map(lambda name: self.do(what, name), names or self.names))

    def ask(self, line: str, on: str = "") -> str:
        """Run a command and return its combined output, ignoring the exit code."""
        return self._run(f"exec 2>&1\n{line}", on, "", check=False)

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

    def follow(self, page: Page) -> None:
        """Follow a wizard's instructions, except for installing packages."""
        for nodes, commands in page.steps:
            for name in self.names if nodes == "each" else self.names[:1]:
                self.do(commands, name)
        output = self.transcript(page.command)
        assert "WARNING" not in output, output

    def _run(self, script: str, on: str, stdin: str, *, check: bool) -> str:
        environment = {"DEBIAN_FRONTEND": "noninteractive"}
        return self._node(on).run(["bash", "-c", script], check=check, stdin=stdin, env=environment).stdout

    def _node(self, name: str) -> Node:
        return self[name or next(each for each in self.names if self[each].is_on)]

    # Creating a cluster

    def form(self, names: Sequence[str] = (), *, fencing: bool = True, engine: str = "") -> None:
        """Create a cluster with `init` and `join`. With `fencing`, also configure the fence device `power`."""
        first, *others = names or self.names
        invitation = self._init([first, *others], engine)
        for name in others:
            self.do(f"pacekeeper {join_line(invitation or self.do('crm cluster add', first))} -y", name)
            invitation = ""
        if invitation:
            self.do("crm cluster add --withdraw", first)
        self.wait_online(first, *others, on=first)
        if fencing:
            self.add_power_switch(first)

    def _init(self, names: Sequence[str], engine: str) -> str:
        """Create the cluster on the first of its nodes. Return the output if it contains an open invitation."""
        deadtime = "" if engine == "corosync" else f" --deadtime {DEADTIME_S}"  # Corosync's timeouts are long enough
        return self.do(init_line(engine) + deadtime, names[0])

    def add_power_switch(self, on: str = "") -> None:
        """Configure the fence device `power`."""
        switch = f"socket={self._power_socket} pcmk_host_list='{' '.join(self.names)}'"
        self.do(f"crm configure primitive power stonith:fence_lab {switch}", on)

    # Waiting and checking

    def wait(self, what: str, holds: Callable[[], object], on: str = "") -> None:
        """Wait for a condition. On timeout, the error includes the cluster status on node `on`."""
        try:
            self._poll(what, holds)
        except BaseException as error:
            with suppress(LabError, StopIteration):  # the node is off, or all nodes are
                error.add_note(self.ask(self._STATUS, on))
            raise

    def _poll(self, what: str, holds: Callable[[], object]) -> None:
        def check_or_pause() -> bool:
            if holds():
                return True
            time.sleep(_POLL_S)
            return False

        self.lab.wait_for(what, check_or_pause)

    def says(self, line: str, *words: str, on: str = "") -> None:
        """Wait until a command's output contains all of `words`."""
        self.wait(f"'{line}' says {words}", lambda: all(map(self.ask(line, on).__contains__, words)), on)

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

    def wait_running_on(self, resource: str, node: str) -> None:
        """Wait until a node reports that it runs the resource."""
        self.says(f"crm_resource --locate -r {resource}", f"running on: {node}", on=node)

    def settle(self, on: str = "") -> None:
        """Wait until the cluster is idle."""
        self.do(f"crm cluster wait_for_startup {HANGS_S:.0f}", on)

    def assert_ready_to_fail_over(self, on: str = "") -> dict:
        """Assert that health reports no obstacle to a failover, and return its JSON document."""
        self.settle(on)
        return assert_ready_to_fail_over(self._node(on))

    def assert_nothing_failed(self, on: str = "") -> None:
        status = self.ask("crm_mon -1rf", on)
        assert not any(word in status for word in ("Failed", "FAILED", "fail-count")), status

    @contextmanager
    def client(self, address: str, port: int = 80, closed_port: int | None = None) -> Iterator[Recording]:
        """Run a client (`lab.probe`) that sends requests continuously, and yield the recording of its results."""
        if not self.lab.client.is_on:
            self.lab.client.boot()
        ports = [str(port), *([str(closed_port)] if closed_port else [])]
        command = ["env", f"PYTHONPATH={ROOT}", sys.executable, "-m", "lab.probe", address, *ports]
        with closing(Recording(self.lab.client.spawn(command))) as recording:
            yield recording


def _script(what: str | Block) -> str:
    return what if isinstance(what, str) else "\n".join(what.commands)


def init_line(engine: str) -> str:
    """Return the `init` command with short timeouts, for any release."""
    fast = "$(pacekeeper crm help cluster init | grep -om1 -e --fast-failover)"  # implied in older releases
    return f"pacekeeper crm cluster init -y{f' --engine {engine}' if engine else ''} {fast}"


def join_line(said: str) -> str:
    """Extract the join command from the output of `crm cluster init` or `crm cluster add`."""
    (line,) = (line.strip() for line in said.splitlines() if line.strip().startswith("crm cluster join "))
    return line


@contextmanager
def plain_machines(count: int, *packages: str) -> Iterator[PlainSite]:
    """Yield booted nodes n1, n2 and so on, or skip the test if a prerequisite is missing.

    On exit, assert that no `ocf:lab:Logged` resource was active on two nodes at once.
    """
    missing = [name for name in packages if not list(Path("/var/lib/dpkg/info").glob(f"{name}.list"))]
    if reason := f"needs Debian's {', '.join(missing)}" if missing else available():
        pytest.skip(reason)
    with Lab.create([f"n{number}" for number in range(1, count + 1)]) as lab:
        lab.boot()
        yield PlainSite(lab)
        assert double_starts(read(lab.journal)) == []


@contextmanager
def plain_pair() -> Iterator[PlainSite]:
    """Yield a two-node cluster with fencing, whose timeouts tolerate a busy host."""
    names = ["node1", "node2"]
    with Lab.create(names) as lab:
        lab.write_cluster_files(ha_cf(names, initdead=60).replace("deadtime 1\n", f"deadtime {DEADTIME_S}\n"), KEYS)
        lab.boot()
        lab.start()
        site = PlainSite(lab)
        site.settle()
        site.configure(f"primitive power stonith:fence_lab socket={lab.directory}/power pcmk_host_list=node1,node2")
        yield site
