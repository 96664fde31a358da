"""The sweep's plans pass, and no service is activated twice even if the scheduler omits stops."""

import subprocess
import sys

import pytest

from tests.seeds import BULK
from tests.simulation.fresh_seeds import JOBS, record_file
from tests.simulation.test_sweep import sweep

pytestmark = pytest.mark.simulation


@pytest.mark.timeout(0)
@pytest.mark.parametrize("plan", ["durations", "verdicts", "suspended", "pairs"] if BULK else ["sample"])
def test_plan_passes(plan):
    record = BULK and record_file(f"sweep-{plan}")
    run = sweep(plan, *(("--jobs", JOBS, "--record", record) if record else ()))
    assert run.returncode == 0, run.stdout + run.stderr


@pytest.mark.long(seconds=100, watches=("crmd/dc/", "tests/drivers/sweep/"))
@pytest.mark.bulk
def test_omitted_stops_cause_no_double_activation():
    run = sweep("sample", "--omit-stops")
    assert run.returncode == 0, run.stdout + run.stderr


def test_an_ordinary_user_can_run_the_sweep():
    program = (
        "import os, runpy; os.geteuid = lambda: 1000; runpy.run_module('tests.drivers.sweep', run_name='__main__')"
    )
    command = [sys.executable, "-c", program, "show", "group", "idle", "passon"]
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    assert run.stdout.endswith("passed\n"), run.stdout + run.stderr
