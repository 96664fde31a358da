"""Collects this node's files and the cluster's recorded timings as the input of a random drill."""

from __future__ import annotations

import time
from contextlib import suppress

from cib.document import Document
from crmd.client import names_server
from heartbeat.config.ha_cf import FILE_BYTES_MAX
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.drill.forecast_inputs import Evidence
from manage.drill.random_drill import fencing_times
from manage.drill.random_messages import Request
from manage.stack.corosync import local_corosync


def build_request(document: Document, evidence: Evidence, hours: float, seed: int) -> Request:
    """Return the simulator's input. Raises Failure if ha.cf exists but cannot be read."""
    cib = document.to_bytes()
    operations = tuple(each for starts in evidence.starts for each in starts.operations)
    ha_cf, corosync_conf = b"", ""
    if not names_server():
        path = NodeDirectories.from_environment().config / "ha.cf"
        try:
            with suppress(FileNotFoundError, NotADirectoryError), path.open("rb") as file:
                ha_cf = file.read(FILE_BYTES_MAX + 1)
        except OSError as error:
            raise Failure(exit_codes.IO_ERROR, f"cannot read {path}: {error.strerror}") from None
        corosync_conf = local_corosync.read_text() if local_corosync.is_engine() else ""
    return Request(cib, int(time.time()), seed, hours, ha_cf, corosync_conf, operations, fencing_times(evidence))
