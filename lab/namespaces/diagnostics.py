"""Collects status and logs from lab nodes after a failure, before the lab is removed."""

import subprocess
from collections.abc import Iterable
from pathlib import Path

from lab.namespaces import corosync
from lab.namespaces.node import Node

LINES = 80
ANSWER_S = 20.0
HA_LOG = "/var/log/ha-log"


def collect_diagnostics(nodes: Iterable[Node], journal: Path) -> str:
    """Return the end of the agents' journal, and the status and recent log of each running node."""
    told = ["--- journal", *_tail(journal.read_text())]
    for node in nodes:
        for command in _commands(node) if node.is_on else ():
            try:
                ran = node.run(command.split(), check=False, timeout=ANSWER_S)
                told += [f"--- {node.name}: {command}", *_tail(ran.stdout + ran.stderr)]
            except (OSError, subprocess.SubprocessError) as error:
                told.append(f"--- {node.name}: {command}: {error}")
    return "\n".join(told)


def _commands(node: Node) -> list[str]:
    commands = [f"tail -n {LINES} {log}" for log in (HA_LOG, corosync.LOG) if node.file(log).exists()]
    if not node.file(HA_LOG).exists():
        commands.append(f"journalctl -n {LINES} -u heartbeat")
    return ["crm_mon -1rf", *commands]


def _tail(text: str) -> list[str]:
    return text.splitlines()[-LINES:]
