"""Measures the web console's peak memory while it serves the API, metrics and actions of a generated cluster.

usage: python -m bench.console_memory [--nodes N] [--primitives N] [--steps N]

The steps run in order in one new process, so each figure includes the memory that earlier steps keep. Memory grows
with nodes times primitives. A fifth of the primitives are cloned to every node. The controller is a stand-in that
returns the CIB, accepts changes without applying them, and is always idle. The action starts a running resource.
"""

import argparse
import multiprocessing
import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from tempfile import NamedTemporaryFile
from unittest.mock import MagicMock

from starlette.testclient import TestClient

from bench.console import NOW, Cluster
from bench.generated import mixed
from bench.reporting import clean_up_on_sigterm, machine, print_line
from cib.requests import Request
from console.web.application import application
from console.web.local_login import ENTER, LocalAuthenticator
from console.web.security_middleware import RequestGuard
from crmd.client import Client
from manage.cib_backend import Backend
from manage.frontend.actions.catalogue import kind_of
from manage.frontend.actions.definitions import Order
from manage.frontend.actions.execution import run_job
from manage.frontend.actions.job_records import Job
from manage.frontend.actions.preview import preview
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.page_render_thread import PageThread
from manage.health import assessment

_HOST = "127.0.0.1:7630"
_ROUTES = ("cluster", "health", "services", "resources", "nodes", "plans")
_ORDER = Order("resource.start", "r1")


class _IdleController(Backend):
    name, live = "live", True

    def __init__(self, path: Path) -> None:
        self._path = path

    def read(self) -> bytes:
        return self._path.read_bytes()

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        return (b"",) * len(requests)

    def client(self) -> Client:
        return MagicMock(Client)


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.console_memory", description=__doc__)
    parser.add_argument("--nodes", type=int, default=100)
    parser.add_argument("--primitives", type=int, default=500)
    parser.add_argument("--steps", type=int, help="stop after this many steps")
    options = parser.parse_args()
    clean_up_on_sigterm()
    print_line(machine())
    with NamedTemporaryFile() as file, ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as console:
        size = Path(file.name).write_text(mixed(options.nodes, options.primitives, fencing=True))
        print_line(f"{options.nodes} nodes, {options.primitives} primitives, {size / 1e6:.0f} MB of XML")
        console.submit(_measure, Path(file.name), options.steps).result()
    return 0


def _measure(path: Path, count: int | None) -> None:
    _report("started")
    watcher = SnapshotCache(Cluster(path.read_bytes()), assessment)
    _report("CIB parsed")
    words: list[str] = []
    entrance = LocalAuthenticator(watcher, "bench", words.append)
    browser = TestClient(RequestGuard(application(PageThread()), [_HOST], entrance), f"http://{_HOST}")

    def get(*addresses: str) -> None:
        for address in addresses:
            browser.get(address).raise_for_status()

    def act() -> None:
        job = Job("1", "bench", _ORDER, "", "", NOW)
        run_job(_IdleController(path), job, kind_of(_ORDER), lambda _: None)
        assert job.back is not None, job.told

    steps: dict[str, Callable[[], object]] = {
        "status page": lambda: get(f"{ENTER}{words[-1]}"),
        "API lists": lambda: get(*(f"/api/v1/{route}" for route in _ROUTES)),
        "metrics": lambda: get("/metrics"),
        "preview of a start": lambda: preview(watcher.snapshot(), _ORDER, kind_of(_ORDER)),
        "start": act,
    }
    for title, step in list(steps.items())[:count]:
        step()
        _report(title)


def _report(title: str) -> None:
    peak_kib = int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0])
    print_line(f"{title:<20} peak {peak_kib * 1024 / 1e6:6.0f} MB, {time.process_time():6.1f} s of CPU time so far")


if __name__ == "__main__":
    sys.exit(main())
