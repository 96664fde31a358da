"""The sweep's plans pass, and no service is activated twice even if the scheduler omits stops."""

import pytest

from tests.seeds import BULK
from tests.simulation.fresh_seeds import JOBS, record_file
from tests.simulation.test_sweep import sweep

pytestmark = pytest.mark.simulation


@pytest.mark.timeout(0)
@pytest.mark.parametrize("plan", ["verdicts", "suspended", "pairs"] if BULK else ["sample"])
def test_plan_passes(plan):
    record = BULK and record_file(f"sweep-{plan}")
    run = sweep(plan, *(("--jobs", JOBS, "--record", record) if record else ()))
    assert run.returncode == 0, run.stdout + run.stderr


@pytest.mark.long(seconds=100, watches=("crmd/dc/", "lab/sweep/"))
def test_omitted_stops_cause_no_double_activation():
    run = sweep("sample", "--omit-stops")
    assert run.returncode == 0, run.stdout + run.stderr
