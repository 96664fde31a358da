"""Measures the time from starting three nodes' daemons until the cluster is idle with a DC.

usage: python -m bench.cold_start [--runs N]

The daemons start simultaneously on booted nodes with an empty configuration. Pacemaker waits for dc-deadtime at every
start, so it is measured both with its default and with dc-deadtime=1s.
"""

import argparse
import sys
import threading
import time
from collections.abc import Callable

from bench import service
from bench.pacekeeper_cluster import Ours
from bench.pacemaker_cluster import Peer, missing, versions
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, table
from crmd.client import Client, ClientError
from crmd.messages import ClusterState
from ipc.files.node_directories import NodeDirectories
from lab.namespaces.lab import Lab
from lab.namespaces.node import LabError
from lab.probe import boottime_ms

NODES = ("node1", "node2", "node3")
IDLE_S = 90.0
CONNECT_EVERY_S = 0.01


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.cold_start", description=__doc__)
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()
    clean_up_on_sigterm()
    print_line(f"{machine()}\n{options.runs} cold starts of {len(NODES)} nodes, times in ms from the daemons' start")
    found: dict[str, list[int]] = {}
    reason = missing()
    try:
        found["Pacekeeper"] = _repeat(_ours, options.runs)
        if reason:
            print_line(f"skipped: Pacemaker and Corosync: {reason}")
        else:
            found["Pacemaker, dc-deadtime 1s"] = _repeat(_peer_with_short_wait, options.runs)
            found["Pacemaker, default settings"] = _repeat(_peer, min(options.runs, 3))
    except KeyboardInterrupt:
        return 130
    except (LabError, TimeoutError) as error:
        sys.stderr.write(f"cold_start: {error}\n")
        return 1
    ours = found["Pacekeeper"]
    rows = [("ms to idle with a DC", "median (min … max)", "peer / Pacekeeper")]
    rows += [(title, cell(values), "" if values is ours else ratio(ours, values)) for title, values in found.items()]
    print_line("\n" + table(rows) + ("" if reason else f"Pacemaker: {versions()}\n"))
    return 0


def _repeat(once: Callable[[Lab], int], runs: int) -> list[int]:
    found = []
    for _ in range(runs):
        with Lab.create(NODES) as lab:
            found.append(once(lab))
        print_line(f"  {once.__name__.strip('_')}: {found[-1]}")
    return found


def _ours(lab: Lab) -> int:
    cluster = Ours(lab)
    for name in NODES:
        cluster.boot(name)
    watches = [_IdleWatch(lab[name].directories()) for name in NODES]
    begun = boottime_ms()
    cluster.start(NODES)
    return max(watch.wait() for watch in watches) - begun


def _peer(lab: Lab) -> int:
    return _start_peer(lab, "")


def _peer_with_short_wait(lab: Lab) -> int:
    wait = '<nvpair id="opt-wait" name="dc-deadtime" value="1s"/>'
    ids = {str(number): name for number, name in enumerate(NODES, 1)}
    return _start_peer(lab, service.document(ids=ids, more_options=wait))


def _start_peer(lab: Lab, document: str) -> int:
    cluster = Peer(lab)
    for name in NODES:
        cluster.boot(name, document)
    begun = boottime_ms()
    cluster.start(NODES)
    cluster.settle(NODES[0], online=len(NODES))
    idle = cluster.idle_at(begun)
    if idle is None:
        raise LabError("Pacemaker's logs do not show that a DC became idle")
    return idle - begun


class _IdleWatch:
    """Records when a node's controller first reports an idle cluster of three members."""

    def __init__(self, directories: NodeDirectories) -> None:
        self._directories = directories
        self._at: int | None = None
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def wait(self) -> int:
        """Wait until the cluster is idle, and return that time in milliseconds of CLOCK_BOOTTIME."""
        self._thread.join(IDLE_S)
        if self._at is None:
            raise LabError(f"{self._directories.run}: not idle after {IDLE_S:.0f} s")
        return self._at

    def _watch(self) -> None:
        deadline = time.monotonic() + IDLE_S
        # A client that finds no controller asks the heartbeat daemon for the reason, which would slow the start down.
        while not self._directories.crmd_socket.exists() and time.monotonic() < deadline:
            time.sleep(CONNECT_EVERY_S)
        while self._at is None and time.monotonic() < deadline:
            try:
                with Client.connect(self._directories) as client:
                    for event in client.watch():
                        if isinstance(event, ClusterState) and _is_up(event):
                            self._at = boottime_ms()
                            return
            except (ClientError, OSError):
                time.sleep(CONNECT_EVERY_S)


def _is_up(state: ClusterState) -> bool:
    return state.idle and bool(state.dc) and len(state.members) == len(NODES)


if __name__ == "__main__":
    sys.exit(main())
