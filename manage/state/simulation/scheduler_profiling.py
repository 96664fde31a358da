"""Measure the scheduler's run time for each CIB in a directory (`crm_simulate --profile`)."""

from __future__ import annotations

import gc
import os
import time

from ipc import exit_codes
from manage.common.compression import read_file
from manage.common.error_conversion import file_errors_as_failure
from manage.state.simulation.input_cib import read_document
from pengine.gc_pause import paused_gc
from pengine.local_timezone import process_zone
from pengine.scheduler import decide
from pengine.status.cluster import read_cluster
from pengine.transition.graph_builder import build_graph
from pengine.unpack import unpack_element


def profile(directory: str, repeat: int) -> list[tuple[str, float]]:
    """Return each XML file in a directory with the total CPU seconds of `repeat` scheduler runs.

    Raises Failure if a file is unreadable or invalid.
    """
    with file_errors_as_failure(exit_codes.NO_INPUT, "Couldn't read", directory):
        names = sorted(name for name in os.listdir(directory) if name.endswith(".xml"))
    return [_measured(os.path.join(directory, name), repeat) for name in names]


def _measured(path: str, repeat: int) -> tuple[str, float]:
    root, _ = read_document(path, read_file(path))
    now = int(time.time())
    begin = time.process_time()
    for _ in range(repeat):
        with paused_gc():
            cluster = read_cluster(unpack_element(root, process_zone()), now, sanitized=True)
            decide(cluster)
            build_graph(cluster)
        gc.collect(0)  # The command disables automatic garbage collection.
    return path, time.process_time() - begin
