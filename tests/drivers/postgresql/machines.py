"""Firewall rules, disk snapshots and processes of the nodes that run PostgreSQL."""

import os
import shutil
import signal
import stat
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path

from ipc.files.descriptors import closing_descriptor
from ipc.system import syscalls
from ipc.system.programs import run_program
from lab.namespaces.lab import Lab
from lab.namespaces.node import Node
from tests.drivers.soak.postgres import PORT

_SNAPSHOT_DIRECTORIES = ("etc", "var/lib")
_EMPTY_TABLE = """\
add table ip faults
flush table ip faults
add chain ip faults in { type filter hook input priority 0; }
"""


class Firewall:
    """Drops packets between nodes. Unlike with `Lab.cut`, a reboot does not end the fault."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._rules: dict[str, list[str]] = defaultdict(list)
        for node in lab.nodes.values():
            node.after_boot.append(partial(self._restore, node))

    def isolate(self, name: str, peers: list[str]) -> None:
        """Drop all packets between a node and its `peers`."""
        self._drop(name, peers, [""])

    def block_replication(self, name: str, peers: list[str]) -> None:
        """Drop PostgreSQL's packets between a node and its `peers`."""
        self._drop(name, peers, [f"tcp dport {PORT}", f"tcp sport {PORT}"])

    def clear(self) -> None:
        """Remove all rules."""
        while self._rules:
            self._load(self._lab[self._rules.popitem()[0]])

    def _drop(self, name: str, peers: list[str], matches: list[str]) -> None:
        for peer in peers:
            for receiver, sender in ((name, peer), (peer, name)):
                self._rules[receiver] += [f"ip saddr {self._lab[sender].address} {match}" for match in matches]
        for each in (name, *peers):
            self._load(self._lab[each])

    def _restore(self, node: Node) -> None:
        if node.name in self._rules:
            self._load(node)

    def _load(self, node: Node) -> None:
        with node.power_lock:
            if node.is_on:
                rules = "".join(f"add rule ip faults in {rule} drop\n" for rule in self._rules.get(node.name, ()))
                node.run(["nft", "-f", "-"], stdin=_EMPTY_TABLE + rules)


def take_snapshot(node: Node) -> None:
    """Pause a running node and copy its configuration, cluster state and database, as a hypervisor would."""
    saved = node.directory / "snapshot"
    shutil.rmtree(saved, ignore_errors=True)
    saved.mkdir()
    with node.power_lock:
        node.pause()
        try:
            node.pause()  # Catches the processes that were forked during the first call.
            run_program(["cp", "-a", "--parents", *_SNAPSHOT_DIRECTORIES, saved], cwd=node.file("/"))
        finally:
            node.resume()


def restore_snapshot(lab: Lab, name: str) -> None:
    """Cut a node's power and roll its disk back to the last snapshot, which is used up."""
    node = lab[name]
    with node.power_lock:
        lab.power_cut(name)
        for directory in _SNAPSHOT_DIRECTORIES:
            shutil.rmtree(node.file(directory))
            (node.directory / "snapshot" / directory).rename(node.file(directory))


def delete_replaced_data(node: Node) -> None:
    """Delete the data directories that the agent has set aside, so that a snapshot is fast."""
    node.run(["sh", "-c", "cd /var/lib/postgresql; rm -rf *.old-* */*.old-* */*.wal-*"])


def send_signal(node: Node, program: str, number: signal.Signals) -> None:
    """Signal each process of a node that runs `program`."""
    for process in _processes(node, program):
        with (
            suppress(FileNotFoundError, ProcessLookupError),
            closing_descriptor(os.open(process, os.O_DIRECTORY)) as descriptor,
        ):
            syscalls.pidfd_send_signal(descriptor, number)


def is_rewinding(node: Node) -> bool:
    """Return whether pg_rewind is overwriting a table or a WAL segment on a node."""
    for process in _processes(node, "pg_rewind"):
        with suppress(OSError):
            for link in (process / "fd").iterdir():
                if link.lstat().st_mode & stat.S_IWUSR and {"base", "pg_wal"} & set(link.readlink().parts):
                    return True
    return False


def _processes(node: Node, program: str) -> Iterator[Path]:
    """Yield directories of the node's own /proc, which is much faster to search than the host's."""
    proc = f"/proc/{node.pid}/root/proc"
    for pid in filter(str.isdigit, os.listdir(proc)):
        with suppress(OSError):
            if os.readlink(f"{proc}/{pid}/exe").endswith(f"/{program}"):
                yield Path(proc, pid)
