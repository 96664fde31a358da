"""The process in which the DC runs the nightly drill. It reads the previous result and prints the new one."""

from __future__ import annotations

import sys
import time

from crmd.incidents.last_drill_result import Drilled, decode_drill_result
from crmsh.tools.json_queries import run_background_job
from ipc.files.node_directories import NodeDirectories
from manage.cib_backend import LiveBackend, own_name
from manage.drill.forecast_inputs import gather
from manage.drill.forecast_regressions import NightlyDrill, archived_versions

SECONDS_MAX = 1900
"""The process's own time limit, in case the controller, which has a shorter timeout, has died."""


def _drill() -> Drilled:
    """Run the nightly drill, which predicts the effects of possible failures."""
    before, backend = decode_drill_result(sys.stdin.buffer.read()), LiveBackend()
    night = NightlyDrill(backend.parsed(), gather(backend), int(time.time()))
    return night.compared(before, own_name(backend), archived_versions(NodeDirectories.from_environment().cib))


if __name__ == "__main__":
    sys.exit(run_background_job(_drill, SECONDS_MAX))
