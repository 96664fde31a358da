"""A cluster without systemd, created with `init` and `join`, for procedures that need no units."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from lab.namespaces.journal import double_starts, read
from lab.namespaces.lab import Lab, available
from tests.lab.debian_site import DEADTIME_S, join_line, wait_asking
from tests.lab.wizard_pages import Page

_LOOK_S = 1.0
"""The polling interval. Each poll runs a command that competes with the nodes for CPU time."""


class BareSite:
    """Nodes n1, n2 and so on. By default, commands run on the first node that is powered on."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.names = list(lab.nodes)

    def do(self, script: str, on: str = "", *, stdin: str = "") -> str:
        """Run a script as root and return its combined output. Every command must succeed."""
        return self.lab[on or self._first()].run(["bash", "-ec", f"exec 2>&1\n{script}"], stdin=stdin).stdout

    def ask(self, script: str, on: str = "") -> str:
        """Run a script and return its combined output, ignoring the exit code."""
        return self.lab[on or self._first()].run(["bash", "-c", f"exec 2>&1\n{script}"], check=False).stdout

    def _first(self) -> str:
        return next(name for name in self.names if self.lab[name].is_on)

    def form(self) -> None:
        first, *others = self.names
        self.do("crm cluster init -y --fast-failover", first)
        self.do(f"crm cluster add --withdraw; crm cluster timing set {DEADTIME_S}", first)
        for name in others:
            self.do(f"{join_line(self.do('crm cluster add', first))} -y", name)
        self.wait_online()

    def add_power_switch(self, more: str = "") -> None:
        """Configure the fence device `power`."""
        switch = f"socket={self.lab.directory}/power pcmk_host_list='{' '.join(self.names)}'"
        self.do(f"crm configure primitive power stonith:fence_lab {switch} {more}")

    def wait(self, what: str, holds: Callable[[], object]) -> None:
        """Wait for a condition. On timeout, the error includes the cluster status and the end of each log."""
        wait_asking(self.lab, self.ask, what, holds, _LOOK_S)

    def says(self, line: str, *words: str, on: str = "") -> None:
        """Wait until a command's output contains all of `words`."""
        self.wait(f"'{line}' says {words}", lambda: all(map(self.ask(line, on).__contains__, words)))

    def wait_online(self) -> None:
        self.says("crm_mon -1", f"Online: [ {' '.join(self.names)} ]")

    def wait_running(self, resource: str, node: str) -> None:
        self.says(f"crm_resource --locate -r {resource}", f"running on: {node}", on=node)

    def assert_nothing_failed(self, on: str = "") -> None:
        status = self.ask("crm_mon -1rf", on)
        assert not any(word in status for word in ("Failed", "FAILED", "fail-count")), status


def follow(site: BareSite, told: Page) -> None:
    """Follow a wizard's instructions, except for installing packages."""
    for nodes, commands in told.steps:
        for name in site.names if nodes == "each" else site.names[:1]:
            site.do(commands, name)
    said = site.do(told.command)
    assert "WARNING" not in said, said


@contextmanager
def machines(count: int, *packages: str) -> Iterator[BareSite]:
    """Yield booted nodes, or skip the test if a prerequisite is missing.

    On exit, assert that no `ocf:lab:Logged` resource was active on two nodes at once.
    """
    missing = [name for name in packages if not list(Path("/var/lib/dpkg/info").glob(f"{name}.list"))]
    if reason := f"needs Debian's {', '.join(missing)}" if missing else available():
        pytest.skip(reason)
    with Lab.create([f"n{number}" for number in range(1, count + 1)]) as lab:
        lab.boot()
        yield BareSite(lab)
        assert double_starts(read(lab.journal)) == []
