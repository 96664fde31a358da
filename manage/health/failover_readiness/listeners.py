"""Lists this node's listening TCP sockets, and finds the resources that they belong to."""

from __future__ import annotations

import re
from contextlib import suppress

from ipc.system.programs import ProgramError, run_program
from manage.health.failover_readiness.node_facts import Listener
from manage.health.failover_readiness.requirements import PROGRAM_S
from ocf.lib import process_search
from ocf.lib.run_program import SYSTEM_PATH

_PROCESS = re.compile(r'\("(.*?)",pid=(\d+)')
_LISTENERS_MAX = 1000


class Listeners:
    """The listening sockets at one time."""

    def __init__(self) -> None:
        self.all: list[Listener] = []
        self.is_known = False
        self._by_trait: dict[str | int, list[Listener]] = {}
        with suppress(OSError, ValueError, IndexError, ProgramError):
            # Unlike /proc/net/tcp, ss skips the established connections in the kernel.
            lines = run_program(["ss", "-Hltnp"], timeout_s=PROGRAM_S, env={"PATH": SYSTEM_PATH}).output.splitlines()
            for line in lines[:_LISTENERS_MAX]:
                self._add(line)
            self.is_known = len(lines) <= _LISTENERS_MAX

    def _add(self, line: str) -> None:
        address, _, port = line.split()[3].rpartition(":")
        processes = _PROCESS.findall(line)
        program = processes[-1][0] if processes else "another program"
        self.all.append(listener := Listener(address.partition("%")[0].strip("[]"), int(port), program))
        for trait in {trait for _, pid in processes for trait in _traits(int(pid))}:
            self._by_trait.setdefault(trait, []).append(listener)

    def of(self, *traits: str | int) -> list[Listener]:
        """Return the sockets of the processes that have one of these units, arguments, variables or agent marks."""
        return list(dict.fromkeys(each for trait in traits if trait for each in self._by_trait.get(trait, ())))


def _traits(pid: int) -> list[str | int]:
    if process := process_search.entry(pid):
        groups = re.split(r"[/\n]", process.read("cgroup"))
        return [process.owner, *groups, *process.title().split(), *process.environment()]
    return []
