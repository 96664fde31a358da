"""Measures the scheduler's CPU time on generated clusters and compares it with Pacemaker's crm_simulate.

usage: python -m bench.scheduling [--largest N] [--repeat N] [--chains | --incremental]

In the case `start`, every resource must be probed and started. In `lost`, all are running and one node has failed. The
`mixed` cases use all kinds of resource (see bench.generated). --chains measures one chain of colocations instead.
--incremental compares the run after a node loss with a full run, in a worker that has cached the idle cluster.

Pacekeeper is measured in a running worker, as on a DC, both with and without loading the CIB. Pacemaker's scheduler
daemon cannot be called directly, so the whole crm_simulate process is measured. Its time for an empty cluster is
printed so that it can be subtracted.
"""

import argparse
import math
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from types import TracebackType

import msgspec

from bench.generated import SITUATIONS, chain, cluster, mixed, without
from bench.pacemaker_cluster import TOOLS, missing, versions
from bench.reporting import clean_up_on_sigterm, machine, print_line, table
from cib.document import Document
from cib.patchset import diff
from ipc.transport.framing import FrameReader, encode_frame
from pengine.scheduler import schedule
from pengine.unpack import unpack
from pengine.wire import ApplyPatch, LoadDocument, Outcome, Schedule, WorkerRequest, decode_reply, encode_request

SIZES = (10, 100, 1000)
NODES = (3, 16)
MIXED = ((3, 20), (8, 300), (16, 1000))
"""Nodes and primitives of the clusters with resources of every kind."""
CHAINS = (250, 500, 1000)
NOW = 1_700_000_000


class Figure(msgspec.Struct, frozen=True):
    """The CPU milliseconds for one cluster and case. `peer` is 0 if Pacemaker was not measured."""

    question: str
    primitives: int
    nodes: int
    actions: int
    load_and_decide: float
    decide: float
    peer: float


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.scheduling", description=__doc__)
    parser.add_argument("--largest", type=int, default=SIZES[-1], help="maximum number of primitives")
    parser.add_argument("--repeat", type=int, default=5)
    cases = parser.add_mutually_exclusive_group()
    cases.add_argument("--chains", action="store_true")
    cases.add_argument("--incremental", action="store_true")
    options = parser.parse_args()
    clean_up_on_sigterm()
    print_line(machine())
    if options.incremental:
        print_line(_incremental(options.largest, options.repeat))
        return 0
    if reason := missing():
        print_line(f"skipped: crm_simulate: {reason}")
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory)
        if not reason:
            floor = statistics.median(_simulate_ms(_written(path, cluster(0, 1))) for _ in range(options.repeat))
            print_line(f"{versions()}; crm_simulate on an empty cluster: {floor:.0f} ms")
        measure = _measure_chains if options.chains else _measure
        try:
            figures = list(measure(path, options.largest, options.repeat, with_peer=not reason))
        except KeyboardInterrupt:
            return 130
    print_line("\n" + _report(figures))
    return 0


def _measure(path: Path, largest: int, repeat: int, *, with_peer: bool) -> Iterator[Figure]:
    for nodes in NODES:
        for size in (size for size in SIZES if size <= largest):
            document = cluster(size, nodes)
            places = _places(document)
            yield _figure("start", size, nodes, _written(path, document), repeat, with_peer)
            lost = without(document, places, "node2")
            yield _figure("lost", size, nodes, _written(path, lost), repeat, with_peer)
    for nodes, size in (each for each in MIXED if each[1] <= largest):
        for situation in SITUATIONS:
            file = _written(path, mixed(nodes, size, situation))
            yield _figure(f"mixed {situation}", size, nodes, file, repeat, with_peer)


def _places(document: str) -> dict[str, str]:
    """Return the node on which the scheduler places each resource."""
    placements = schedule(unpack(Document.from_bytes(document.encode())), NOW).placements
    return {name: place.node for name, place in placements.items() if place.node is not None}


def _measure_chains(path: Path, largest: int, repeat: int, *, with_peer: bool) -> Iterator[Figure]:
    for score in ("INFINITY", "100"):
        for size in (size for size in CHAINS if size <= largest):
            file = _written(path, chain(size, "lost", score))
            yield _figure(f"chain of score {score}, lost", size, 3, file, repeat, with_peer)


def _incremental(primitives: int, repeat: int) -> str:
    """Report the CPU time to handle a node loss, with and without the cached results of the idle cluster."""
    document = cluster(primitives, NODES[-1])
    places = _places(document)
    idle, lost = (without(document, places, name).encode() for name in ("", "node2"))
    after = Document.from_bytes(lost)
    after.root.set("num_updates", str(after.version.num_updates + 1))
    patch = diff(Document.from_bytes(idle), after)
    cached, full = [], []
    with WarmWorker() as worker:
        for _ in range(repeat):
            worker.ask(Schedule(0, NOW), LoadDocument(idle))
            cached.append(worker.timed_ms(ApplyPatch(patch)))
            full.append(worker.timed_ms(LoadDocument(lost)))
    return f"CPU ms after a node loss: {statistics.median(cached):.1f} incremental, {statistics.median(full):.1f} full"


def _figure(question: str, primitives: int, nodes: int, file: Path, repeat: int, with_peer: bool) -> Figure:
    document = file.read_bytes()
    with WarmWorker() as worker:
        outcome = worker.ask(Schedule(0, NOW), LoadDocument(document))
        both, decide = [], []
        for _ in range(repeat):
            both.append(worker.timed_ms(LoadDocument(document)))
            decide.append(worker.timed_ms())
    peer = statistics.median(_simulate_ms(file, "--run") for _ in range(repeat)) if with_peer else 0.0
    actions = len(outcome.graph.synapses)
    if with_peer and (theirs := _peer_actions(file)) != actions:
        raise RuntimeError(
            f"the transitions differ: Pacekeeper has {actions} actions and crm_simulate has {theirs} "
            f"({question}, {primitives} primitives, {nodes} nodes)"
        )
    figure = Figure(question, primitives, nodes, actions, statistics.median(both), statistics.median(decide), peer)
    print_line(f"  {figure}")
    return figure


def _peer_actions(file: Path) -> int:
    """Return the number of actions in Pacemaker's transition for a CIB file."""
    graph = file.with_suffix(".graph")
    _simulate_ms(file, "--run", "--save-graph", str(graph))
    return graph.read_text().count("<synapse ")


def _report(figures: list[Figure]) -> str:
    rows = [("CPU ms", "actions", "read, decide", "decide", "crm_simulate", "read, decide / peer", "growth")]
    smaller: dict[tuple[str, int], Figure] = {}
    for one in sorted(figures, key=lambda figure: (figure.question, figure.nodes, figure.primitives)):
        before = smaller.get((one.question, one.nodes))
        smaller[one.question, one.nodes] = one
        growth = ""
        if before is not None:
            steps = math.log(one.primitives / before.primitives)
            growth = f"n^{math.log(one.load_and_decide / before.load_and_decide) / steps:.2f}"
            if one.peer:
                growth += f" (peer n^{math.log(one.peer / before.peer) / steps:.2f})"
        rows.append(
            (
                f"{one.question}: {one.primitives} primitives, {one.nodes} nodes",
                str(one.actions),
                f"{one.load_and_decide:.1f}",
                f"{one.decide:.1f}",
                f"{one.peer:.1f}" if one.peer else "-",
                f"{one.load_and_decide / one.peer:.2f} x" if one.peer else "-",
                growth,
            )
        )
    return table(rows)


class WarmWorker:
    """A scheduler process that is driven through its pipes, as by a controller."""

    def __init__(self) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-m", "pengine"], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        self._frames = FrameReader()

    def __enter__(self) -> WarmWorker:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, value: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._process.kill()
        self._process.wait()

    def ask(self, request: Schedule, *before: LoadDocument | ApplyPatch) -> Outcome:
        """Send the messages in `before` and then the request, and return the result."""
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        messages: list[WorkerRequest] = [*before, request]
        for message in messages:
            self._process.stdin.write(encode_frame(encode_request(message)))
        self._process.stdin.flush()
        while True:
            data = os.read(self._process.stdout.fileno(), 1 << 20)
            if not data:
                raise RuntimeError("the scheduler process exited")
            for payload in self._frames.feed(data):
                answer = decode_reply(payload)
                if not isinstance(answer, Outcome):
                    raise RuntimeError(f"the scheduler rejected the request: {answer.reason}")
                return answer

    def timed_ms(self, *before: LoadDocument | ApplyPatch) -> float:
        """Return the CPU milliseconds of one scheduler run."""
        return self.timed(Schedule(1, NOW), *before)[0]

    def timed(self, request: Schedule, *before: LoadDocument | ApplyPatch) -> tuple[float, Outcome]:
        """Return the CPU milliseconds and the result of one scheduler run."""
        self._wait_until_idle()
        begun = self._cpu_ms()
        outcome = self.ask(request, *before)
        return self._cpu_ms() - begun, outcome

    def _wait_until_idle(self) -> None:
        """Wait until the worker sleeps, so that its cleanup is not counted towards the next run."""
        end = time.monotonic() + 60
        while Path(f"/proc/{self._process.pid}/stat").read_text().rpartition(")")[2].split()[0] != "S":
            if time.monotonic() > end:
                raise RuntimeError("the scheduler process did not become idle")
            time.sleep(0.002)

    def _cpu_ms(self) -> float:
        return int(Path(f"/proc/{self._process.pid}/schedstat").read_text().split()[0]) / 1e6


def _simulate_ms(file: Path, *options: str) -> float:
    """Return the CPU milliseconds of one crm_simulate run."""
    command = [f"{TOOLS}/crm_simulate", "--xml-file", str(file), *(options or ("--run",))]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        raise RuntimeError(f"{' '.join(command)} exited with {process.returncode}")
    return (usage.ru_utime + usage.ru_stime) * 1000


def _written(path: Path, document: str) -> Path:
    file = path / "cib.xml"
    file.write_text(document)
    return file


if __name__ == "__main__":
    sys.exit(main())
