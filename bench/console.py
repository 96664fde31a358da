"""Measures the CPU cost of the web console on generated clusters.

usage: python -m bench.console [--repeat N] [--nodes N --primitives N] [--outline]

Each column is the CPU time in milliseconds from an event or request to the complete response:

- first page: the first visit, including reading the CIB
- reading: the part of that which parses the CIB and unpacks it for the scheduler
- event: the immediate notification after a monitor fails
- status: the status update that follows that failure
- overview, list: the status page and the resource list after the failure
- again: the status page for a second user

--outline measures the pages of a large cluster that are built from the controller's summary. Each page is requested
after a cluster change, so nothing is cached. The console runs in a separate process to measure its peak memory.
"""

import argparse
import multiprocessing
import statistics
import sys
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from functools import cache
from pathlib import Path
from xml.sax.saxutils import quoteattr

import msgspec
from starlette.testclient import TestClient

from bench.generated import Situation, mixed
from bench.reporting import clean_up_on_sigterm, machine, print_line, table
from cib.document import Document
from cib.patches.patch import Create, Patch
from console.web.application import application
from console.web.local_login import ENTER, LocalAuthenticator
from console.web.security_middleware import RequestGuard
from crmd.messages import AskOutline, Outline
from crmd.serving.cluster_summary import outline
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.cib_source import ConnectionStatus, LoadedCib, Outlined
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.overview import overview
from manage.health import assessment
from manage.state.status.controller_status import ControllerStatus
from manage.state.status.incremental_cluster_state import IncrementalState
from manage.state.status.recent_events import RecentEvents
from pengine.explain.availability_types import Service
from pengine.explain.service_availability import services
from pengine.gc_pause import paused_gc
from pengine.local_timezone import process_zone
from pengine.scheduler import finish
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.wire import Seen

SIZES = ((2, 3), (8, 300), (16, 1000))
"""The (nodes, primitives) sizes. A cloned primitive counts once."""
PAGES = (
    *("/resources", "/resources/r3", "/constraints", "/graph", "/nodes", "/nodes/node1"),
    *("/fencing", "/drafts", "/wizards", "/help"),
)
_HOST = "127.0.0.1:7630"
NOW = 1_700_000_000
_COLUMNS = ("first page", "reading", "event", "status", "overview", "again", "list")


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.console", description=__doc__)
    parser.add_argument("--repeat", type=int, default=5)
    parser.add_argument("--nodes", type=int)
    parser.add_argument("--primitives", type=int, default=100)
    parser.add_argument("--outline", action="store_true")
    arguments = parser.parse_args()
    clean_up_on_sigterm()
    print_line(machine())
    sizes = SIZES if arguments.nodes is None else ((arguments.nodes, arguments.primitives),)
    if arguments.outline:
        for size in sizes:
            print_line(_outlined(*size, "idle"))
            print_line(_outlined(*size, "lost"))
        return 0
    rows = [["nodes, primitives", "state", *_COLUMNS, "overview, KB", "list, KB"]]
    for nodes, primitives in sizes:
        for situation in ("idle", "lost"):
            document = mixed(nodes, primitives, situation, fencing=True).encode()
            found = [_measure(document) for _ in range(arguments.repeat)]
            figures = [statistics.median(column) for column in zip(*found, strict=True)]
            rows.append([f"{nodes}, {primitives}", situation, *(f"{figure:.0f}" for figure in figures)])
    print_line(table(rows))
    return 0


class Cluster:
    """A stand-in for the console's live cluster feed, without a connection to a controller."""

    backend = None

    def __init__(self, document: bytes) -> None:
        self._followed = IncrementalState(document, process_zone())
        self._news = RecentEvents()
        self._news.names = self._followed.names()
        self._changes = 0

    @property
    def contact(self) -> ConnectionStatus:
        """The state of the simulated connection."""
        return ConnectionStatus("node1", NOW, is_lost=False, state=f"x-{self._changes}", news=self._news.latest(NOW))

    def read(self, known: LoadedCib | None) -> LoadedCib:
        """Return the current cluster state, reusing `known` if nothing has changed."""
        if known is not None and known.name == str(self._changes):
            return known
        followed, live = self._followed, ControllerStatus([], [])
        decide = followed.decide if known is not None else None
        return LoadedCib(
            followed.document, str(self._changes), NOW, process_zone(), live=live, state=followed.state, decide=decide
        )

    def failure(self) -> bytes:
        """Return a CIB patch that records a failed monitor."""
        root = self._followed.document.root
        state = next(each for each in root.iter("node_state") if next(each.iter("lrm_rsc_op"), None) is not None)
        history = next(each for each in state.iter("lrm_resource") if len(each) > 1)
        path = f"/cib/status/node_state[@id='{state.get('id')}']/lrm[@id='{state.get('id')}']/lrm_resources"
        entry = dict(history[-1].attrib) | {"id": f"{history.get('id')}_last_failure_0", "rc-code": "1"}
        entry |= {"transition-magic": "0:1;1:1:0:x", "transition-key": "1:1:0:x", "exit-reason": "it is gone"}
        xml = f"<lrm_rsc_op {' '.join(f'{name}={quoteattr(value)}' for name, value in entry.items())}/>"
        create = Create(f"{path}/lrm_resource[@id='{history.get('id')}']", len(history), xml.encode())
        return Patch((create,)).to_xml()

    def take(self, patch: bytes) -> None:
        """Extract notifications from a patch, as the console does on receipt."""
        self._news.record_patch(patch, NOW)

    def apply(self, patch: bytes) -> None:
        """Apply a patch to the console's copy of the CIB."""
        self._followed.apply_patch(Patch.from_xml(patch))
        self._changes += 1


def _measure(document: bytes) -> list[float]:
    """Return one measurement for each column."""
    reading = _spent(lambda: _read(document))
    begun = time.process_time()
    cluster = Cluster(document)
    watcher = SnapshotCache(cluster, assessment)
    words: list[str] = []
    entrance = LocalAuthenticator(watcher, "bench", words.append)
    browser = TestClient(RequestGuard(application(PageThread()), [_HOST], entrance), f"http://{_HOST}")
    assert browser.get(f"{ENTER}{words[-1]}").status_code == 200
    first = (time.process_time() - begun) * 1000
    cluster.apply(cluster.failure())
    browser.get("/")  # After this request, scheduling is incremental.
    patch = cluster.failure()
    told = _spent(lambda: cluster.take(patch))

    def status() -> None:
        cluster.apply(patch)
        msgspec.json.encode(overview(watcher.snapshot()))

    after = _spent(status)
    now, again = (_spent(lambda: browser.get("/")) for _ in range(2))
    rows = _spent(lambda: browser.get("/resources"))
    sizes = [len(browser.get(address).content) / 1000 for address in ("/", "/resources")]
    return [first, reading, told, after, now, again, rows, *sizes]


def _outlined(nodes: int, primitives: int, situation: Situation) -> str:
    with paused_gc():
        document = Document.from_bytes(mixed(nodes, primitives, situation, fencing=True).encode())
        cluster = read_cluster(unpack(document, process_zone()), NOW)
        seen = Seen("0.1.1", tuple(services(cluster, lambda: (cluster, finish(cluster).graph), dated=False)))
    answers: list[Outline] = []
    controller = _spent(lambda: answers.append(outline(AskOutline(1, with_resources=True), document, seen)))
    if not answers[0].stamp:
        sys.exit(f"a cluster of {nodes} nodes and {primitives} primitives is too small for --outline")
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as apart:
        rows = apart.submit(_outlined_pages, answers[0]).result()
    head = [f"{nodes} nodes, {primitives} primitives, {situation}", "CPU ms", "/ first page", "peak memory, MB"]
    return table([head, ["controller", f"{controller:.0f}", "", ""], *rows])


class _Unloaded:
    """A stand-in for the feed of a large cluster whose whole CIB has not been loaded."""

    backend = None
    contact = ConnectionStatus("node1", NOW, is_lost=False)

    def read(self, known: LoadedCib | None) -> LoadedCib:
        raise Failure(exit_codes.UNAVAILABLE, "the page needs the whole CIB")


def _outlined_pages(told: Outline) -> list[list[str]]:
    @cache
    def read() -> LoadedCib:
        outlined = Outlined(msgspec.msgpack.decode(told.services, type=list[Service]), told.state)
        return LoadedCib(
            Document.from_bytes(told.xml),
            "node1",
            NOW,
            process_zone(),
            live=ControllerStatus([], []),
            outlined=outlined,
        )

    words: list[str] = []
    entrance = LocalAuthenticator(SnapshotCache(_Unloaded(), assessment, lambda _: read()), "bench", words.append)
    browser = TestClient(RequestGuard(application(PageThread()), [_HOST], entrance), f"http://{_HOST}")
    rows, first = [], 0.0
    for address in (f"{ENTER}{words[-1]}", *PAGES):
        read.cache_clear()
        begun = time.process_time()
        page = browser.get(address)
        spent = (time.process_time() - begun) * 1000
        if page.status_code == 503:
            rows.append([address, "needs the whole CIB", "", ""])
            continue
        assert page.status_code == 200, address
        first = first or spent
        most_kb = Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]
        rows.append([page.url.path, f"{spent:.0f}", f"{spent / first:.1f} x", f"{int(most_kb) / 1000:.0f}"])
    return rows


def _read(document: bytes) -> None:
    with paused_gc():
        read_cluster(unpack(Document.from_bytes(document), process_zone()), NOW)


def _spent(work: Callable[[], object]) -> float:
    """Return the CPU milliseconds that a call takes."""
    begun = time.process_time()
    work()
    return (time.process_time() - begun) * 1000


if __name__ == "__main__":
    sys.exit(main())
