"""Measures failover on two nodes: the times from a power cut to detection, to the virtual IP, and to the web page.

The benchmarks that use this module run without fencing and with short timeouts, to expose the software's own overhead.

The cluster keeps running between runs. The failed node is restarted, and the next power cut hits the node that took
over, which is also the DC. A client connects to the virtual IP every 2 ms, and requests the page every 20 ms.
"""

import sys
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Protocol

import msgspec

from bench import service
from bench.pacekeeper_cluster import EXAMPLE
from bench.reporting import print_line
from lab.namespaces.lab import Lab
from lab.namespaces.node import LabError
from lab.outage import Kind, Recording, outage_after
from lab.probe import boottime_ms

NODES = ("node1.example.com", "node2.example.com")
CLOSED_PORT = 9
ADDRESS_PERIOD_MS = 2
ANSWER_S = 60.0
SETTLE_S = 0.5


class Contestant(Protocol):
    """The interface through which benchmarks control a Pacekeeper or Pacemaker cluster."""

    def boot(self, name: str, cib: str = "") -> None: ...
    def start(self, names: list[str]) -> None: ...
    def settle(self, name: str, *, online: int, active: dict[str, str] | None = None) -> None: ...
    def coordinator(self, name: str) -> str: ...
    def lost_at(self, name: str, since_ms: int) -> int | None: ...


class Move(msgspec.Struct, frozen=True):
    """One failover, in milliseconds from the power cut."""

    dead: int
    address: int
    page: int


def measure(make: Callable[[Lab], Contestant], provider: str, runs: int) -> list[Move]:
    """Start a cluster in a new lab and measure repeated failovers."""
    with Lab.create(NODES) as lab:
        cluster = make(lab)
        boot(lab, cluster, provider)
        cluster.start(list(NODES))
        cluster.settle(NODES[0], online=2)
        return cut_in_turn(lab, cluster, runs)


def boot(lab: Lab, cluster: Contestant, provider: str, more_options: str = "") -> None:
    """Boot the client and the nodes with the service's disk, init script and configuration."""
    device = lab.shared_disk(content="<h1>the page</h1>\n")
    for script in sorted((EXAMPLE / "init.d").iterdir()):
        lab.install_script(script, f"/etc/init.d/{script.name}")
    document = service.document(
        # Corosync needs numeric node ids, and Pacekeeper accepts them.
        ids={str(number): name for number, name in enumerate(NODES, 1)},
        body=service.resources(device, provider),
        more_options=more_options,
        tail=service.defaults(),
    )
    lab.client.boot()
    for name in NODES:
        cluster.boot(name, document)


def cut_in_turn(lab: Lab, cluster: Contestant, runs: int) -> list[Move]:
    """Repeatedly cut the active node's power, measure the failover, and restart the node."""
    active, moves = active_node(lab), []
    with closing(client_of(lab)) as probe:
        for number in range(runs):
            survivor = NODES[1 - NODES.index(active)]
            if number:
                cluster.boot(survivor)
                cluster.start([survivor])
            cluster.settle(survivor, online=2, active=dict.fromkeys(service.RESOURCES, active))
            _answering(probe)
            moves.append(_cut(lab, cluster, probe, active, survivor))
            print_line(f"  {number + 1}: {moves[-1]}")
            active = survivor
            if lab.double_mounts:
                raise LabError(f"the disk was mounted twice: {lab.double_mounts[0]}")
    return moves


def _cut(lab: Lab, cluster: Contestant, probe: Recording, active: str, survivor: str) -> Move:
    cut = boottime_ms()
    lab.power_cut(active)
    deadline = time.monotonic() + ANSWER_S
    while not probe.answering("page", cut + 100):
        if time.monotonic() > deadline:
            raise LabError(f"{survivor} did not take over within {ANSWER_S:.0f} s")
        time.sleep(0.05)
    time.sleep(SETTLE_S)
    lost = cluster.lost_at(survivor, cut)
    if lost is None:
        raise LabError(f"{survivor} took over, but did not log the loss of {active}")
    return Move(lost - cut, first_answer(probe, "address", cut), first_answer(probe, "page", cut))


def first_answer(probe: Recording, kind: Kind, cut: int) -> int:
    """Return the milliseconds from a power cut to the end of the resulting outage."""
    outage = outage_after(probe.samples(), kind, cut)
    if outage is None:
        raise LabError(f"the probe saw no outage of the {kind}")
    return outage.first_good - cut


def active_node(lab: Lab) -> str:
    """Return the node that has the virtual IP."""
    return next(name for name in NODES if lab[name].has_address(service.ADDRESS))


def client_of(lab: Lab) -> Recording:
    """Start a client that probes the virtual IP and the web page until it is closed."""
    command = [sys.executable, "-m", "lab.probe", service.ADDRESS, "80", str(CLOSED_PORT), str(ADDRESS_PERIOD_MS)]
    return Recording(lab.client.spawn(["env", f"PYTHONPATH={Path(__file__).parent.parent}", *command]))


def _answering(probe: Recording) -> None:
    since, deadline = boottime_ms(), time.monotonic() + ANSWER_S
    while not probe.answering("page", since):
        if time.monotonic() > deadline:
            raise LabError("all resources are running, but the web server is not responding")
        time.sleep(0.05)
    time.sleep(SETTLE_S)
