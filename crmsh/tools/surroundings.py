"""The process that runs a node's local checks for `crm cluster health`. It prints one JSON line per result."""

from __future__ import annotations

import signal
import sys
import time
from collections.abc import Callable, Iterator

import msgspec

from cib.document import Document
from crmsh.tools.json_queries import run_inspection
from ipc.lazy_import import defer_package_init
from ipc.transport.safe_decoding import from_json
from manage.cib_backend import LiveBackend, own_name
from manage.health.failover_readiness.node_facts import Scope
from manage.health.node_checks.observation import Observation
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.working_set.nodes import find_node
lazy from manage.health.failover_readiness.local_checks import check_local_node
lazy from manage.health.node_checks.local_inspection import inspect_local_node

SECONDS_MAX = 20
"""The time limit, so that a hung disk does not delay the other results."""
FAILOVER_S_MAX = 12.0
"""How long after the start of an inspection a failover check may still begin."""


def main() -> None:
    """Run this node's checks for `crm cluster health`, and print one JSON line per result.

    Each line is flushed immediately, so that it is not lost if a later check times out.
    """
    defer_package_init("pyroute2")  # The checks use a fifth of its modules.
    scope = from_json(question, Scope) if (question := sys.stdin.buffer.read()) else None
    # Naming a function imports its module. That takes seconds on an overloaded node, so it precedes the time limits.
    _ = inspect_local_node if scope is None else check_local_node
    signal.alarm(SECONDS_MAX)
    backend = LiveBackend()
    for sight in _observe(backend.read, own_name(backend), scope):
        sys.stdout.buffer.write(msgspec.json.encode(sight) + b"\n")
        sys.stdout.buffer.flush()


def _observe(read: Callable[[], bytes], name: str, scope: Scope | None) -> Iterator[Observation]:
    """Inspect this node, whose name is `name`. With `scope`, run only failover checks. `read` returns the CIB."""
    deadline = time.monotonic() + FAILOVER_S_MAX
    document = Document.from_bytes(read(), "the CIB")
    cluster = read_cluster(unpack(document, process_zone()), int(time.time()))
    node = find_node(cluster, name, name)
    if node is None:
        return
    if scope is None:
        yield from inspect_local_node(document, cluster, node, read, deadline)
    else:
        yield from (Observation(failover=each) for each in check_local_node(cluster, node, deadline, scope))


if __name__ == "__main__":
    run_inspection(main)
