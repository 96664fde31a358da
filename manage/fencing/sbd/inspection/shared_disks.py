"""Check shared disks before they are initialised for SBD or formatted."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Sequence

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import run_everywhere, run_on

TIMEOUT_S = 120.0
_USERS = '[ ! -b "$1" ] || lsblk --noheadings --raw --output TYPE,NAME,MOUNTPOINT "$1"'
_SIGNATURES = ("wipefs", "--no-act", "--noheadings", "--output", "TYPE")
_FIRST_MIB = ("od", "--address-radix=n", "--format=x8", "--read-bytes=1M")


def device_path(text: str) -> str:
    """Return `text` if it is an absolute path that needs no quoting in a settings file. Raises Failure."""
    if not re.fullmatch(r"/[\w./:+@=-]+", text):
        raise Failure(exit_codes.ERROR, f"'{text}' is not an absolute device path, such as /dev/disk/by-id/…")
    return text


def split_disks(values: Iterable[str]) -> list[str]:
    """Return the disks in option values, each of which may list several with semicolons. Raises Failure."""
    return [device_path(disk.strip()) for value in values for disk in value.removesuffix(";").split(";")]


def resolve_symlinks(node: str, disks: Sequence[str]) -> list[str]:
    """Return the disks' paths without symbolic links. Raises Failure."""
    return (
        run_everywhere([node], ["readlink", "-m", "--", *disks], "cannot resolve the disk names")[node].splitlines()
        if disks
        else []
    )


def with_partitions(node: str, disks: Sequence[str]) -> set[str]:
    """Return the disks and all devices that are built on them, so that overlapping disks have a common element."""
    listed = (
        run_on([node], ["lsblk", "--noheadings", "--raw", "--paths", "--output", "KNAME", *disks], TIMEOUT_S)
        if disks
        else []
    )
    return {*resolve_symlinks(node, disks), *(name for ran in listed for name in ran.out.split())}


def require_disks(nodes: Sequence[str], disks: Sequence[str]) -> None:
    """Raise Failure unless the paths name different block devices that exist on all nodes."""
    for disk in disks:
        if missing := [ran.node for ran in run_on(nodes, ["test", "-b", device_path(disk)], TIMEOUT_S) if ran.code]:
            text = f"{disk} is not a disk on {', '.join(missing)}: it needs the same name on every node"
            raise Failure(exit_codes.ERROR, text)
    paths = resolve_symlinks(nodes[0], disks)
    if repeated := [path for path in paths if paths.count(path) > 1]:
        raise Failure(exit_codes.ERROR, f"the disk {repeated[0]} is listed twice: name each disk once")


def require_unused(nodes: Sequence[str], disk: str) -> None:
    """Raise Failure if the disk or one of its partitions is mounted or belongs to another device on any node."""
    for node, text in run_everywhere(
        nodes, ["sh", "-c", _USERS, "sh", disk], f"cannot check whether {disk} is in use"
    ).items():
        for position, (kind, name, *mounts) in enumerate(map(str.split, text.splitlines())):
            if mounts or (position and kind != "part"):
                use = f"mounted at {mounts[0]}" if mounts else f"part of the {kind} device {name}"
                raise Failure(exit_codes.ERROR, f"{disk} is {use} on {node}: choose an unused disk")


def require_blank(nodes: Sequence[str], disk: str, *, only_signatures: bool = False) -> None:
    """Raise Failure if the disk has a known signature, or if its first MiB contains anything but zeros."""
    found = sorted(set(" ".join(run_everywhere(nodes, [*_SIGNATURES, disk], f"cannot read {disk}").values()).split()))
    if not found and not only_signatures:
        dumps = run_everywhere(nodes, [*_FIRST_MIB, disk], f"cannot read {disk}").values()
        found = ["not a known filesystem"] * any(dump.strip("0* \n") for dump in dumps)
    if found:
        text = f"all data on {disk} would be lost, and the disk is not empty ({', '.join(found)})"
        quoted = shlex.quote(disk)
        erase = f"wipefs --all {quoted} && dd if=/dev/zero of={quoted} bs=1M count=1 conv=fsync"
        raise Failure(exit_codes.ERROR, f"{text}: check the disk name", (f"  To discard the data, run: {erase}",))
