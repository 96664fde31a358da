"""The cluster's command-line tools, as agents call them."""

import os
import subprocess
from pathlib import Path

LIMIT_S = 10.0
"""For one call; an agent's action must not hang in it."""


def call_tool(name: str, *arguments: str) -> str:
    """Run a tool, which finds the resource by OCF_RESOURCE_INSTANCE. What went wrong; empty when nothing did."""
    return _run(name, arguments)[1]


def ask_tool(name: str, *arguments: str) -> str:
    """What a tool prints; empty where it fails."""
    return _run(name, arguments)[0]


def _run(name: str, arguments: tuple[str, ...]) -> tuple[str, str]:
    directory = os.environ.get("HA_SBIN_DIR")
    tool = str(Path(directory) / name) if directory else name
    try:
        done = subprocess.run(
            [tool, *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=LIMIT_S
        )
    except OSError as error:
        return "", f"{tool}: {error.strerror}"
    except subprocess.TimeoutExpired:
        return "", f"{tool} did not answer within {LIMIT_S:g} s"
    if done.returncode:
        return "", f"{tool} failed ({done.returncode}): {done.stderr.strip()}"
    return done.stdout.strip(), ""
