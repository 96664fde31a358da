"""Runs the fresh seeds of `./run test --full`, so that an interrupted run keeps the seeds that it has finished."""

import os
from pathlib import Path

from lab.simulator.__main__ import fresh, recorded, run_many
from tests.results import FILE_VARIABLE

JOBS = os.cpu_count() or 2


def run_fresh(name, count, among):
    """Return the results of `count` random seeds from a range. They are recorded beside the stage's results."""
    stage_results = os.environ.get(FILE_VARIABLE)
    record = Path(stage_results).with_name(f"seeds-{name}.jsonl") if stage_results else None
    finished = recorded(record) if record else []
    return finished + run_many(fresh(count - len(finished), among), JOBS, None, record)
