"""Collects status and logs from lab nodes after a failure, before the lab is removed."""

import subprocess
from collections.abc import Iterable
from pathlib import Path

from lab.namespaces import corosync
from lab.namespaces.node import Node

LINES = 80
ANSWER_S = 20.0


def collect_diagnostics(nodes: Iterable[Node], journal: Path) -> str:
    """Return the end of the agents' journal, and the status and recent log of each running node."""
    told = ["--- journal", *_tail(journal.read_text())]
    for node in nodes:
        logs = ["/var/log/ha-log", *([corosync.LOG] if node.is_on and node.file(corosync.LOG).exists() else [])]
        for command in ("crm_mon -1rf", *(f"tail -n {LINES} {log}" for log in logs)) if node.is_on else ():
            try:
                ran = node.run(command.split(), check=False, timeout=ANSWER_S)
                told += [f"--- {node.name}: {command}", *_tail(ran.stdout + ran.stderr)]
            except (OSError, subprocess.SubprocessError) as error:
                told.append(f"--- {node.name}: {command}: {error}")
    return "\n".join(told)


def _tail(text: str) -> list[str]:
    return text.splitlines()[-LINES:]
