"""The process in which the DC runs the nightly drill. It reads the previous result and prints the new one."""

from __future__ import annotations

import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

import msgspec

from crmd.incidents.last_drill_result import decode_drill_result
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.cib_backend import LiveBackend, own_name
from manage.drill.forecast_inputs import gather
from manage.drill.forecast_regressions import NightlyDrill, archived_versions

SECONDS_MAX = 1900
"""The process's own time limit, in case the controller, which has a shorter timeout, has died."""


def main() -> int:
    """Run the nightly drill, which predicts the effects of possible failures.

    Print the result as JSON and return the exit code.
    """
    signal.alarm(SECONDS_MAX)
    with suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text("1000")  # be the OOM killer's first choice
    before, backend = decode_drill_result(sys.stdin.buffer.read()), LiveBackend()
    try:
        night = NightlyDrill(backend.parsed(), gather(backend), int(time.time()))
        drilled = night.compared(before, own_name(backend), archived_versions(NodeDirectories.from_environment().cib))
    except Failure as error:
        sys.stderr.write(f"{error.text}\n")
        return error.rc
    sys.stdout.buffer.write(msgspec.json.encode(drilled))
    return 0


if __name__ == "__main__":
    sys.exit(main())
