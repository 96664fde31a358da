"""Faults that copy a lab node's disk: a rollback to a snapshot, and a clone that boots beside the original."""

import shutil
import tempfile
from pathlib import Path

from ipc.system.programs import run_program
from lab.namespaces.lab import Lab
from lab.namespaces.node import Node

_DIRECTORIES = ("/etc/ha.d", "/var/lib/pacekeeper")


def snapshot(lab: Lab, name: str) -> Path:
    """Copy a node's configuration and state directories, and return the copy. A running node is paused meanwhile."""
    node, saved = lab[name], Path(tempfile.mkdtemp(prefix="snapshot-", dir=lab.directory))
    if is_on := node.is_on:
        node.pause()
    try:
        for path in _DIRECTORIES:
            _copy(node.file(path), saved / Path(path).name)
    finally:
        if is_on:
            node.resume()
    return saved


def restore(node: Node, saved: Path) -> None:
    """Put a snapshot on a machine that is powered off."""
    assert not node.is_on
    for path in _DIRECTORIES:
        shutil.rmtree(node.file(path), ignore_errors=True)
        _copy(saved / Path(path).name, node.file(path))


def boot_clone(lab: Lab, name: str, saved: Path) -> Node:
    """Start the cluster software from a snapshot of `name`, on a machine with other IP and MAC addresses.

    The machine is called `clone` in the lab. Power it off with `Node.kill`.
    """
    clone = lab.nodes.get("clone") or lab.add_node("clone", Node)
    restore(clone, saved)
    clone.boot()
    clone.run(["hostname", name])
    clone.start()
    return clone


def _copy(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    run_program(["cp", "-a", source, target])
