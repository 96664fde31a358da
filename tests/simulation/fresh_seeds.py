"""Runs the fresh seeds of `./run test --bulk`, so that an interrupted run keeps the seeds that it has finished."""

import os
from pathlib import Path

from tests.drivers.simulator.__main__ import fresh, recorded, run_many
from tests.results import FILE_VARIABLE

JOBS = os.cpu_count() or 2


def record_file(name):
    """Return a path beside the stage's results, or None outside `./run test`."""
    stage_results = os.environ.get(FILE_VARIABLE)
    return Path(stage_results).with_name(f"{name}.jsonl") if stage_results else None


def run_fresh(name, count, among):
    """Return the results of `count` random seeds from a range."""
    record = record_file(f"seeds-{name}")
    finished = recorded(record) if record else []
    return finished + run_many(fresh(count - len(finished), among), JOBS, None, record)
