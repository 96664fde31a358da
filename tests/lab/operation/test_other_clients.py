"""Debian's unmodified crmsh and pcs work with Pacekeeper as they do with Pacemaker."""

from __future__ import annotations

import io
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from lxml import etree
from msgspec import Struct

from crmd.client import Client
from crmsh.tools import crm_mon
from heartbeat.messages import Engine
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import Node
from manage.cib_backend import FileBackend
from tests.lab.conftest import KEYS, ha_cf
from tests.lab.forked_client import ForkedClient, forked_client

LISTS = Path(__file__).parents[1] / "clients"
PROGRAMS = {"crm": "/usr/sbin/crm.distrib", "pcs": "/usr/sbin/pcs.distrib"}
"""Where they are on a node of ours."""
SAYS, FAILS = "says", "fails "
SOON_S = 60.0
WORKING = 0.97
"""The share of the commands that has to do what is expected."""

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]


class Command(Struct, frozen=True):
    """One of a list."""

    line: str
    expected: tuple[str, ...]


def listed(name: str) -> Iterator[Command]:
    blocks: list[list[str]] = []
    for line in (LISTS / f"{name}.txt").read_text().splitlines():
        if not line.startswith((" ", "#")):
            blocks.append([line])
        elif line.startswith(" "):
            blocks[-1].append(line.strip())
    return (Command(line, tuple(expected)) for line, *expected in blocks)


class Cluster:
    """What the first node knows, and a client on it."""

    def __init__(self, node: Node, client: ForkedClient, directory: Path) -> None:
        self._node, self._client, self._copy = node, client, directory / "cib.xml"

    def holds(self, expression: str) -> bool:
        with Client.connect(self._node.directories()) as client:
            self._copy.write_bytes(client.query())
        out = io.StringIO()
        crm_mon.run(["-1", "-r", "--output-as=xml"], FileBackend(str(self._copy)), out, out, colours=False)
        both = etree.Element("both")
        both.extend([etree.parse(self._copy).getroot(), etree.fromstring(out.getvalue())])
        return bool(both.xpath(f"boolean({expression})"))

    def problem(self, command: Command) -> str:
        """What is not as expected; empty: nothing."""
        code, said = self._client.run(command.line.split()[1:])
        if code:
            return f"{command.line}: exit code {code}: {said}"
        for each in command.expected:
            if each.startswith(FAILS):
                continue
            if each.startswith(SAYS):
                if each.removeprefix(SAYS).strip() not in said:
                    return f"{command.line}: not {each}: {said}"
                continue
            deadline = time.monotonic() + SOON_S
            while not self.holds(each):
                if time.monotonic() > deadline:
                    return f"{command.line}: not {each}: {said}"
                time.sleep(0.1)
        return ""


def play(cluster: Cluster, commands: list[Command]) -> list[str]:
    """Enter them in their order; returns what went wrong without a known reason, or right in spite of one."""
    problems = []
    for command in commands:
        problem = cluster.problem(command)
        if any(each.startswith(FAILS) for each in command.expected) != bool(problem):
            problems.append(problem or f"{command.line}: it works now")
    return problems


@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
@pytest.mark.parametrize("name", ["crmsh", "pcs"])
@pytest.mark.long(seconds=30, watches=("crmsh/tools/", "tests/lab/clients/"))
def test_everyday_commands_work(name: str, engine: Engine, tmp_path: Path) -> None:
    if not Path(f"/var/lib/dpkg/info/{name}.list").exists() or shutil.which("crm_mon", path="/usr/sbin") is None:
        pytest.skip(f"needs Debian's {name}")
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    commands = list(listed(name))
    known = [command for command in commands if any(each.startswith(FAILS) for each in command.expected)]
    assert len(known) <= (1 - WORKING) * len(commands)
    names = ["node1", "node2"]
    with Lab.create(names, engine=engine) as lab:
        lab.write_cluster_files(ha_cf(names), KEYS)
        lab.boot()
        for node in lab.nodes.values():
            node.run(["pacekeeper", "place"])
        lab.start()
        program = commands[0].line.split()[0]
        with forked_client(lab["node1"], program, PROGRAMS[program]) as client:
            problems = play(Cluster(lab["node1"], client, tmp_path), commands)
        assert not problems, "\n".join(problems)
