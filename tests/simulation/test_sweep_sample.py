"""The sweep's sample passes, and no service is activated twice even if the scheduler omits stops."""

import pytest

from tests.simulation.test_sweep import sweep

pytestmark = pytest.mark.simulation


@pytest.mark.timeout(900)
def test_sample_passes():
    run = sweep("sample")
    assert run.returncode == 0, run.stdout + run.stderr


@pytest.mark.long(seconds=100, watches=("crmd/dc/", "lab/sweep/"))
def test_omitted_stops_cause_no_double_activation():
    run = sweep("sample", "--omit-stops")
    assert run.returncode == 0, run.stdout + run.stderr
