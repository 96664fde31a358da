"""What this node's console wrote to the journal of systemd: who logged in, and which orders he gave."""

from __future__ import annotations

import subprocess

UNIT = "pacekeeper-console.service"
LINES_MAX = 20_000
"""The newest ones."""
ANSWER_S_MAX = 5.0


def lines() -> bytes:
    """The lines, each with its time. Raises OSError where there is no journal, or it does not answer."""
    command = ["journalctl", "--quiet", "--no-pager", "-o", "short-iso-precise", "-n", str(LINES_MAX), "-u", UNIT]
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=ANSWER_S_MAX, check=False)
    except subprocess.TimeoutExpired:
        raise TimeoutError(0, f"journalctl did not answer within {ANSWER_S_MAX:g} s") from None
    if done.returncode:
        said = done.stderr.decode(errors="replace").strip().partition("\n")[0]
        raise OSError(0, said or f"journalctl ended with {done.returncode}")
    return done.stdout
