"""The process in which the DC runs the background health check. It prints a `HealthRun` as JSON."""

from __future__ import annotations

import signal
import sys
from contextlib import suppress
from pathlib import Path

import msgspec

from host.health.findings_for_clients import run_in_background
from ipc.tool_error import Failure
from manage.cib_backend import LiveBackend

SECONDS_MAX = 200
"""The process's own time limit, in case the controller, which has a shorter timeout, has died."""


def main() -> int:
    """Run the health checks, print the result as JSON and return the exit code."""
    signal.alarm(SECONDS_MAX)
    with suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text("1000")
    try:
        run = run_in_background(LiveBackend(), with_problems="--problems" in sys.argv)
    except Failure as error:
        sys.stderr.write(f"{error.text}\n")
        return error.rc
    sys.stdout.buffer.write(msgspec.json.encode(run))
    return 0


if __name__ == "__main__":
    sys.exit(main())
