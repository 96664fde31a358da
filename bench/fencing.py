"""Measures the cluster's fencing overhead: from node loss to the fence agent, and from its exit to the first start.

usage: python -m bench.fencing [--runs N] [--only ours|peer]

Each run cuts the power of the active node of two and then restarts it. The fence agent and the resource agent only
record the time, so device and service delays are excluded.
"""

import argparse
import sys
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from bench import service
from bench.failover import NODES, Contestant
from bench.pacekeeper_cluster import Ours
from bench.pacemaker_cluster import Peer, missing, versions
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, table
from lab.namespaces.lab import Lab
from lab.namespaces.node import LabError
from lab.probe import boottime_ms

AGENTS = Path(__file__).parent / "agents"
STARTED = "service-start"
ANSWER_S = 60.0


class Fencing(msgspec.Struct, frozen=True):
    """The overhead of one fencing operation, in milliseconds."""

    asked: float
    """From the loss of the node to the start of the agent."""
    used: float
    """From the agent's end to the start of the first service."""


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.fencing", description=__doc__)
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--only", choices=("ours", "peer"))
    options = parser.parse_args()
    clean_up_on_sigterm()
    print_line(f"{machine()}\n{options.runs} power cuts of the active node, 2 nodes")
    fencings: dict[str, list[Fencing]] = {}
    try:
        for title, key, make in (("Pacekeeper", "ours", Ours), ("Pacemaker and Corosync", "peer", Peer)):
            if options.only not in (None, key):
                continue
            if key == "peer" and (reason := missing()):
                print_line(f"skipped: {title}: {reason}")
                continue
            fencings[title] = measure(make, options.runs)
    except KeyboardInterrupt:
        return 130
    except (LabError, TimeoutError) as error:
        sys.stderr.write(f"fencing: {error}\n")
        return 1
    print_line(report(fencings))
    return 0


class _Note(msgspec.Struct, frozen=True):
    """A timestamped line that one of the agents wrote."""

    at_ms: float
    """The time since the host booted."""
    what: str
    node: str


def measure(make: Callable[[Lab], Contestant], runs: int) -> list[Fencing]:
    """Start a cluster in a new lab and measure repeated fencing operations."""
    with Lab.create(NODES) as lab:
        file = lab.directory / "notes"
        file.touch()
        lab.install_script(AGENTS / "fence_timed", "/usr/sbin/fence_timed")
        lab.install_script(AGENTS / "Timed", "/usr/lib/ocf/resource.d/lab/Timed")
        cluster = make(lab)
        ids = {str(number): name for number, name in enumerate(NODES, 1)}
        document = service.document(ids=ids, body=_resources(file), tail=service.defaults(), fencing=True)
        for name in NODES:
            cluster.boot(name, document)
        cluster.start(list(NODES))
        cluster.settle(NODES[0], online=2)
        found = []
        for number in range(runs):
            active = [note.node for note in _notes(file) if note.what == STARTED][-1]
            survivor = NODES[1 - NODES.index(active)]
            cluster.settle(survivor, online=2)
            found.append(_cut(lab, cluster, file, active, survivor))
            print_line(f"  {number + 1}: {found[-1]}")
            cluster.boot(active)
            cluster.start([active])
        return found


def _cut(lab: Lab, cluster: Contestant, file: Path, active: str, survivor: str) -> Fencing:
    cut = boottime_ms()
    lab.power_cut(active)
    deadline = time.monotonic() + ANSWER_S
    while STARTED not in (seen := {note.what: note.at_ms for note in _notes(file) if note.at_ms >= cut}):
        if time.monotonic() > deadline:
            raise LabError(f"{survivor} did not take over within {ANSWER_S:.0f} s")
        time.sleep(0.05)
    lost = cluster.lost_at(survivor, cut)
    if lost is None:
        raise LabError(f"{survivor} took over, but did not log the loss of {active}")
    return Fencing(round(seen["fence-begin"] - lost, 1), round(seen[STARTED] - seen["fence-end"], 1))


def report(fencings: dict[str, list[Fencing]]) -> str:
    """Format the median, minimum and maximum times, and their ratios between the products."""
    rows = [("ms", "node loss to agent start", "agent exit to service start")]
    for title, runs in fencings.items():
        rows.append((title, cell([each.asked for each in runs]), cell([each.used for each in runs])))
    if len(fencings) == 2:
        ours, peer = fencings.values()
        asked = ratio([each.asked for each in ours], [each.asked for each in peer])
        rows.append(("peer / Pacekeeper", asked, ratio([each.used for each in ours], [each.used for each in peer])))
        return f"\n{table(rows)}{versions()}\n"
    return f"\n{table(rows)}"


def _notes(file: Path) -> list[_Note]:
    offset_s = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
    lines = (line.split() for line in file.read_text().splitlines())
    return [_Note((float(at) - offset_s) * 1000, what, node) for at, what, node in lines]


def _resources(file: Path) -> str:
    device = (
        '<primitive id="power" class="stonith" type="fence_timed"><instance_attributes id="power-parameters">'
        f'<nvpair id="power-file" name="file" value="{file}"/>'
        f'<nvpair id="power-hosts" name="pcmk_host_list" value="{" ".join(NODES)}"/>'
        '<nvpair id="power-check" name="pcmk_host_check" value="static-list"/></instance_attributes></primitive>'
    )
    timed = service.primitive("service", 'class="ocf" provider="lab" type="Timed"', "10s", file=str(file))
    return f"<resources>{device}{timed}</resources>"


if __name__ == "__main__":
    sys.exit(main())
