"""Create unprivileged users on a lab node. They exist only in the node's /etc, not on the host."""

import os
import stat
import subprocess
import sys
from pathlib import Path

from lab.namespaces.node import Node

GROUP, GROUP_ID = "haclient", 61000
FIRST_ID = 61001
HOMES = "/var/people"


def add_people(node: Node, members: list[str], others: list[str]) -> None:
    """Create users with home directories, and put `members` in group haclient. Existing users only get a home."""
    _open_interpreter(node)
    users = _entries(node, "passwd")
    groups = _entries(node, "group")
    lines = {"passwd": "", "group": ""}
    if GROUP not in groups:
        groups[GROUP] = ["", str(GROUP_ID)]
        lines["group"] += f"{GROUP}:x:{GROUP_ID}:\n"
    for number, name in enumerate([*members, *others], FIRST_ID):
        if name not in users:
            group = groups[GROUP][1] if name in members else str(number)
            lines["passwd"] += f"{name}:x:{number}:{group}::{HOMES}/{name}:/bin/sh\n"
    for file, more in lines.items():
        node.run(["sh", "-c", f"cat >>/etc/{file}"], stdin=more)
    for name in [*members, *others]:
        node.run(["sh", "-c", f"install -d -m 700 -o {name} {HOMES}/{name}"])


def run_as(node: Node, name: str, line: str) -> subprocess.CompletedProcess[str]:
    """Run a shell command as a user in their home directory, without checking the exit code."""
    if name == "root":
        return node.run(["sh", "-c", line], check=False)
    number, group = _entries(node, "passwd")[name][1:3]
    rights = [f"--reuid={number}", f"--regid={group}", "--clear-groups", "--inh-caps=-all"]
    home = f"{HOMES}/{name}"
    return node.run(["setpriv", *rights, "sh", "-c", f"cd {home} && {line}"], check=False, env={"HOME": home})


def _entries(node: Node, file: str) -> dict[str, list[str]]:
    lines = node.run(["cat", f"/etc/{file}"]).stdout.splitlines()
    return {name: rest.split(":") for name, _, rest in (line.partition(":") for line in lines)}


def _open_interpreter(node: Node) -> None:
    """Make Python accessible to all users of the node, even if it is installed in a private directory."""
    prefix = Path(os.path.realpath(sys.base_prefix))
    closed = next((each for each in reversed(prefix.parents) if not each.stat().st_mode & stat.S_IXOTH), None)
    if closed is None:
        return
    kept = "/run/python"
    script = (
        f"mkdir {kept} && mount --bind {prefix} {kept} && mount -t tmpfs -o mode=755 none {closed} && "
        f"mkdir -p {prefix} && mount --move {kept} {prefix}"
    )
    node.run(["sh", "-c", script])
