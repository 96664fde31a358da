"""Implements `./run lab`, which manages the clusters that `./run demo --keep` left running.

usage: ./run lab list                       # list the running clusters; other commands use the newest
       ./run lab enter NODE [COMMAND...]    # open a shell or run a command on a node
       ./run lab kill NODE                  # cut a node's power
       ./run lab start NODE                 # power on a node and start its cluster services
       ./run lab console NODE               # print a login URL for a node's web console
       ./run lab stop                       # stop and remove the cluster
"""

import os
import shutil
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Protocol

from lab import loopback
from lab.loopback import LoopbackDemo
from lab.namespaces.lab import KEPT, PREFIX, Lab, detach_disks
from lab.namespaces.node import UMASK, LabError, Node

SHELL = ("/bin/bash", "--norc")


class KeptCluster(Protocol):
    """A cluster that the demo left running. All methods may raise LabError."""

    def enter(self, name: str, command: list[str]) -> tuple[list[str], dict[str, str]]:
        """Return the command line and environment that run a command in a node's home directory."""

    def console(self, name: str) -> str:
        """Return a login URL for a node's web console."""

    def kill(self, name: str) -> None:
        """Cut a node's power."""

    def start(self, name: str) -> None:
        """Power on a node and run `heartbeat start`."""

    def stop(self) -> None:
        """Stop the cluster and remove its files."""


class InNamespaces:
    """A cluster in network namespaces."""

    def __init__(self, directory: Path) -> None:
        self._lab = Lab.take_over(directory)

    def _node(self, name: str) -> Node:
        nodes = {**self._lab.nodes, self._lab.client.name: self._lab.client}
        return nodes[full_name(name, nodes)]

    def enter(self, name: str, command: list[str]) -> tuple[list[str], dict[str, str]]:
        node = self._node(name)
        return node.command(command), node.environment()

    def console(self, name: str) -> str:
        return self._lab.console(self._node(name).name)

    def kill(self, name: str) -> None:
        node = self._node(name)
        if not node.is_on:
            raise LabError(f"{node.name} is off")
        if node is self._lab.client:
            raise LabError("the client is not a cluster node")
        self._lab.power_cut(node.name)
        self._lab.write_kept()

    def start(self, name: str) -> None:
        node = self._node(name)
        if node is self._lab.client:
            raise LabError("the client is not a cluster node")
        if not node.is_on:
            node.boot()
        node.start()
        self._lab.write_kept()

    def stop(self) -> None:
        self._lab.close()


class OnLoopback:
    """A cluster on loopback addresses."""

    def __init__(self, directory: Path) -> None:
        self._stage = LoopbackDemo.take_over(directory)

    def enter(self, name: str, command: list[str]) -> tuple[list[str], dict[str, str]]:
        environment = self._stage.environment(full_name(name, loopback.NODES))
        command = ["env", f"--chdir={environment['HOME']}", *command]
        return command, {**environment, "TERM": os.environ.get("TERM", "dumb")}

    def console(self, name: str) -> str:
        return self._stage.console(full_name(name, loopback.NODES))

    def kill(self, name: str) -> None:
        self._stage.kill(full_name(name, loopback.NODES))

    def start(self, name: str) -> None:
        self._stage.start(full_name(name, loopback.NODES))

    def stop(self) -> None:
        self._stage.close()


def full_name(name: str, known: Iterable[str]) -> str:
    """Return the full name of a node that is given with or without its domain. Raises LabError."""
    for each in known:
        if name in (each, each.partition(".")[0]):
            return each
    raise LabError(f"unknown node {name}; the nodes are {', '.join(known)}")


def find() -> list[Path]:
    """Return the directories of the current user's running clusters, newest first."""
    temporary = Path(tempfile.gettempdir())
    found = [*temporary.glob(f"{PREFIX}*/{KEPT}"), *temporary.glob(f"{loopback.PREFIX}*/{loopback.KEPT}")]
    mine = [(path.stat().st_mtime, path.parent) for path in found if path.stat().st_uid == os.geteuid()]
    return [directory for _, directory in sorted(mine, reverse=True)]


def take_over(directory: Path) -> KeptCluster:
    """Attach to the cluster in a directory. Raises LabError if it is no longer running."""
    return OnLoopback(directory) if directory.name.startswith(loopback.PREFIX) else InNamespaces(directory)


def main() -> int:
    """Run the subcommand on the command line and return the exit code."""
    words = sys.argv[1:]
    directories = find()
    if words == ["list"]:
        sys.stdout.write("".join(f"{path}\n" for path in directories) or "no lab cluster is running\n")
        return 0
    if not (words in (["stop"],) or (words[:1] == ["enter"] and len(words) > 1) or _names_node(words)):
        sys.stderr.write((__doc__ or "").partition("\n\n")[2])
        return 2
    if not directories:
        sys.stderr.write("lab: no lab cluster is running; start one with './run demo --keep'\n")
        return 1
    try:
        return run_subcommand(directories[0], words)
    except LabError as error:
        sys.stderr.write(f"lab: {error}\n")
        return 1


def _names_node(words: list[str]) -> bool:
    return len(words) == 2 and words[0] in ("kill", "start", "console")


def run_subcommand(directory: Path, words: list[str]) -> int:
    """Run a subcommand on the cluster in `directory`. Raises LabError."""
    if words == ["stop"]:
        stop(directory)
        sys.stdout.write(f"stopped the cluster and removed {directory}\n")
        return 0
    cluster = take_over(directory)
    if words[0] == "enter":
        command, environment = cluster.enter(words[1], words[2:] or list(SHELL))
        environment["PS1"] = f"[{words[1].partition('.')[0]}] # "
        os.umask(UMASK)
        try:
            os.execvpe(command[0], command, environment)
        except OSError as error:
            raise LabError(f"{command[0]}: {error.strerror}") from error
    elif words[0] == "console":
        sys.stdout.write(f"{cluster.console(words[1])}\n")
    elif words[0] == "kill":
        cluster.kill(words[1])
        sys.stdout.write(f"{words[1]} is off\n")
    else:
        cluster.start(words[1])
        sys.stdout.write(f"{words[1]} is on, and its cluster services are started\n")
    return 0


def stop(directory: Path) -> None:
    """Stop a cluster and remove its files, even if its processes have already exited."""
    try:
        cluster = take_over(directory)
    except LabError:
        detach_disks(directory)
        shutil.rmtree(directory, ignore_errors=True)
    else:
        cluster.stop()


if __name__ == "__main__":
    sys.exit(main())
