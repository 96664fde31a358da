"""Measures CIB write throughput and query latency with small and large documents.

usage: python -m bench.cib_writes [--primitives 4,100,1500] [--seconds N] [--ahead]

Three nodes run on loopback addresses, which needs no root. The default sizes are about 3 KB and 64 KB of configuration,
and 2.7 MB with history. Clients connect on the DC's node. The columns are:

- status: a node attribute update
- config: a resource parameter change, acknowledged when a majority has it on disk
- visible: the time until subscribers on all three nodes have received a status update
- by tools: sequential `cibadmin --modify` calls; Pacemaker's recorded rates apply to both kinds of write
"""

import argparse
import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.generated import probed, quiet
from bench.reporting import clean_up_on_sigterm, machine, print_line, table
from cib.document import Document
from cib.requests import Request
from crmd.client import Client, ClientError
from crmd.messages import ApplyCib, CibApplied, CibChanged, ClusterState
from crmd.wire import decode_reply, encode
from ipc.files.node_directories import NodeDirectories
from ipc.transport.blocking_client import BlockingConnection
from lab.loopback import LoopbackCluster, free_port
from lab.namespaces.node import COMMANDS, LabError

RECORDED = "recorded rates of Pacemaker's tools on three nodes: 38/s at 3 KB, 24/s at 64 KB, 0.6/s at 2.7 MB"
ADDRESSES = {"node1": "127.0.0.93", "node2": "127.0.0.94", "node3": "127.0.0.95"}
SETTINGS = "keepalive 200ms\ndeadtime 10\nwarntime 5\ndebug 1\ninitdead 10\n"
TOOL_SERVER_S = 5.0
"""The time that the tool server is given to start before the measurements."""
START_S = 120.0
IN_FLIGHT = 32
WRITERS = 8
"""Clients that change the configuration at the same time."""
VISIBLE_RUNS = 50
TOOL_RUNS = 300
HEADING = (
    "primitives",
    "KB",
    "status/s",
    "status p50 ms",
    "config p50 ms",
    "config/s",
    "status/s by tools",
    "config/s by tools",
    "visible p50 ms",
    "all p50 ms",
    "element p50 ms",
)


# On a busy machine, real-time scheduling gives the measured processes the CPU immediately, as on an idle one. Caches
# and disks are still shared. This needs root.


def _set_realtime_priority(root: int) -> None:
    """Give a process, its descendants and all their threads real-time priority. Raises PermissionError."""
    parents = {}
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            try:
                parents[int(entry.name)] = int((entry / "stat").read_text().rpartition(")")[2].split()[1])
            except (FileNotFoundError, ProcessLookupError):
                continue
    below = [root]
    for process in below:
        below += [child for child, parent in parents.items() if parent == process]
        try:
            for thread in Path(f"/proc/{process}/task").iterdir():
                os.sched_setscheduler(int(thread.name), os.SCHED_RR, os.sched_param(1))
        except (FileNotFoundError, ProcessLookupError):
            continue


# The measurement.


class Node(NamedTuple):
    """The name and directories through which clients reach a node."""

    name: str
    directories: NodeDirectories
    id: str = ""
    """The node's id in the CIB, once it has one."""


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.cib_writes", description=__doc__)
    parser.add_argument("--primitives", default="4,100,1500", help="comma-separated numbers of primitives")
    parser.add_argument("--seconds", type=float, default=3.0, help="duration of each write test")
    parser.add_argument("--ahead", action="store_true", help="use real-time priority (requires root)")
    options = parser.parse_args()
    clean_up_on_sigterm()
    print_line(f"{machine()}\nstatus/s: {IN_FLIGHT} clients; config/s: {WRITERS} clients")
    rows: list[tuple[str, ...]] = [HEADING]
    try:
        for size in (int(text) for text in options.primitives.split(",")):
            with tempfile.TemporaryDirectory(prefix="pacekeeper-writes-") as directory:
                rows.append((str(size), *_measure(size, Path(directory), options.seconds, ahead=options.ahead)))
            print_line(table([HEADING, rows[-1]]))
    except (TimeoutError, ClientError, LabError) as error:
        sys.stderr.write(f"cib_writes: {error}\n")
        return 1
    except KeyboardInterrupt:
        return 130
    print_line(f"\n{table(rows)}{RECORDED}")
    return 0


def _measure(primitives: int, directory: Path, seconds: float, *, ahead: bool = False) -> list[str]:
    cluster = LoopbackCluster(directory, ADDRESSES)
    cluster.write_files(SETTINGS, "auth 1\n1 sha256 for-a-measurement\n", free_port(tuple(ADDRESSES.values())))
    nodes = [Node(name, cluster.directories(name)) for name in ADDRESSES]
    nodes[0].directories.cib.mkdir()
    (nodes[0].directories.cib / "cib.xml").write_text(quiet(primitives, len(nodes)))
    try:
        cluster.start()
        for node in nodes:
            _idle(node)
        with Client.connect(nodes[0].directories) as client:
            known = Document.from_bytes(client.query()).root.iter("node")
            ids = {each.get("uname"): each.get("id", "") for each in known}
            nodes = [node._replace(id=ids[node.name]) for node in nodes]
            for node in nodes:
                client.apply([Request("modify", section="status", xml=probed(primitives, node.id, node.name).encode())])
        dc = _idle(nodes[0]).dc
        at = next(node for node in nodes if node.name == dc)
        _by_tools(at, _status(at, "$count"))  # starts the tool server
        time.sleep(TOOL_SERVER_S)
        if ahead:
            for process in (os.getpid(), *(pid for name in ADDRESSES for pid in cluster.processes(name))):
                _set_realtime_priority(process)
        with Client.connect(at.directories) as client:
            size = len(client.query())
            first = client.query("//nvpair[@id='r0-fake']")
            assert first, "the queried element is missing"
            return [
                f"{size / 1024:.0f}",
                f"{_status_in_flight(at, seconds):.0f}",
                _median_latency(seconds, lambda number: client.apply([_status(at, number)])),
                _median_latency(seconds, lambda number: client.apply([_parameter(0, number)])),
                f"{_configuration_by_many(at, seconds):.0f}",
                _by_tools(at, _status(at, "$count")),
                _by_tools(at, _parameter(0, "$count")),
                _ms(_visible(at, nodes)),
                _median_latency(seconds / 2, lambda _: client.query()),
                _median_latency(seconds / 2, lambda _: client.query("//nvpair[@id='r0-fake']")),
            ]
    finally:
        cluster.close()


def _idle(node: Node) -> ClusterState:
    """Wait until all nodes are members and the cluster is idle. Raises TimeoutError."""
    end, state = time.monotonic() + START_S, None
    while time.monotonic() < end:
        with contextlib.suppress(ClientError), Client.connect(node.directories) as client:
            state = client.state()
            if state.idle and state.dc and len(state.members) == len(ADDRESSES):
                return state
        time.sleep(0.05)
    raise TimeoutError(f"{node.name} is not idle with {len(ADDRESSES)} members: {state}")


def _status(node: Node, number: int | str) -> Request:
    xml = (
        f'<node_state id="{node.id}" uname="{node.name}"><transient_attributes id="{node.id}">'
        f'<instance_attributes id="status-{node.id}"><nvpair id="status-{node.id}-load" name="load" '
        f'value="{number}"/></instance_attributes></transient_attributes></node_state>'
    )
    return Request("modify", section="status", xml=xml.encode())


def _parameter(resource: int, number: int | str) -> Request:
    xml = f'<nvpair id="r{resource}-fake" name="fake" value="changed-{number}"/>'
    return Request("modify", section="resources", xml=xml.encode())


def _median_latency(seconds: float, call: Callable[[int], object]) -> str:
    """Call a function repeatedly for the given time, and return its median latency in milliseconds."""
    took: list[float] = []
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        began = time.perf_counter()
        call(len(took))
        took.append(time.perf_counter() - began)
    return _ms(took)


def _ms(took: Sequence[float]) -> str:
    return f"{statistics.median(took) * 1000:.2f}"


def _status_in_flight(node: Node, seconds: float) -> float:
    """Return the status writes per second of `IN_FLIGHT` clients with one pending request each.

    Each write has its own connection, as those of resource agents do. The controller serves connections in turn, so it
    would not combine the writes of a single connection into one patch.
    """
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(BlockingConnection(node.directories.crmd_socket)) for _ in range(IN_FLIGHT)]

        def send(number: int) -> None:
            connections[number % IN_FLIGHT].send(encode(ApplyCib(number, (_status(node, number),))))

        for number in range(IN_FLIGHT):
            send(number)
        answered, began = 0, time.monotonic()
        while time.monotonic() < began + seconds:
            reply = decode_reply(connections[answered % IN_FLIGHT].receive())
            if not isinstance(reply, CibApplied):
                raise ClientError(1, f"a status write was answered with {reply}")
            send(IN_FLIGHT + answered)
            answered += 1
        return answered / (time.monotonic() - began)


def _configuration_by_many(node: Node, seconds: float) -> float:
    """Return the configuration changes per second of `WRITERS` clients with one pending request each."""
    done = [0] * WRITERS

    def write(writer: int) -> None:
        with Client.connect(node.directories) as client:
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                client.apply([_parameter(writer % 4, writer * 1_000_000 + done[writer])])
                done[writer] += 1

    threads = [threading.Thread(target=write, args=(writer,)) for writer in range(WRITERS)]
    began = time.monotonic()
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return sum(done) / (time.monotonic() - began)


def _by_tools(node: Node, request: Request) -> str:
    """Return the changes per second of a shell loop that calls `cibadmin`. `request` may refer to $count."""
    text = request.xml.decode().replace('"', "'")
    call = f'{COMMANDS}/cibadmin --modify --scope {request.section} --xml-text "{text}"'
    script = f"count=0; while [ $count -lt {TOOL_RUNS} ]; do count=$((count + 1)); {call} || exit; done"
    began = time.monotonic()
    subprocess.run(["sh", "-c", script], env={**os.environ, **node.directories.environment()}, check=True)
    return f"{TOOL_RUNS / (time.monotonic() - began):.0f}"


def _visible(at: Node, nodes: Sequence[Node]) -> list[float]:
    """Return the seconds that each status write took to reach the subscribers on all nodes."""
    arrived = [[0.0] * VISIBLE_RUNS for _ in nodes]
    ready = threading.Barrier(len(nodes) + 1)

    def watch(node: Node, times: list[float]) -> None:
        events = Client.connect(node.directories).watch()
        next(events)
        next(events)
        ready.wait()
        seen = 0
        for event in events:
            if isinstance(event, CibChanged) and f'value="seen-{seen}"'.encode() in event.patch:
                times[seen] = time.perf_counter()
                seen += 1
                if seen == VISIBLE_RUNS:
                    return

    threads = [threading.Thread(target=watch, args=each, daemon=True) for each in zip(nodes, arrived, strict=True)]
    for thread in threads:
        thread.start()
    ready.wait()
    sent: list[float] = []
    with Client.connect(at.directories) as client:
        for number in range(VISIBLE_RUNS):
            request = _status(at, 0)
            text = request.xml.replace(b'value="0"', f'value="seen-{number}"'.encode())
            sent.append(time.perf_counter())
            client.apply([Request("modify", section="status", xml=text)])
            time.sleep(0.01)
    for thread in threads:
        thread.join(10)
        if thread.is_alive():
            raise TimeoutError("a subscriber did not see the last status write within 10 s")
    return [max(times) - began for began, times in zip(sent, zip(*arrived, strict=True), strict=True)]


if __name__ == "__main__":
    sys.exit(main())
