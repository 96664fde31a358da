"""Run the heartbeat daemon in a separate process with fake child daemons."""

import sys
from pathlib import Path

from heartbeat.__main__ import main

ROOT = Path(__file__).parents[3]


def command_of(process: str) -> tuple[list[str], dict[str, str]]:
    """Return the command and environment of the fake child daemon."""
    command = [sys.executable, "-P", "-m", "tests.unit.heartbeat.fake_child", process]
    return command, {"PYTHONPATH": str(ROOT)}


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], command_of))
