"""The process in which the DC runs the background health check. It prints a `HealthRun` as JSON."""

from __future__ import annotations

import sys

from crmd.health_report import HealthRun
from crmsh.tools.json_queries import run_background_job
from manage.cib_backend import LiveBackend
from manage.health.findings_for_clients import run_in_background

SECONDS_MAX = 200
"""The process's own time limit, in case the controller, which has a shorter timeout, has died."""


def _check() -> HealthRun:
    return run_in_background(LiveBackend(), with_problems="--problems" in sys.argv)


if __name__ == "__main__":
    sys.exit(run_background_job(_check, SECONDS_MAX))
