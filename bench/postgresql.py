"""Measures the gap in PostgreSQL's writes during a switchover and after a power cut, compared with Patroni.

Each product runs on three nodes, with synchronous replication and the defaults of its setup. Pacekeeper's gap is
measured through its virtual IP, and includes fencing with fence_ipmilan and simulated BMCs. Patroni's client tries all
nodes in parallel, so its gap includes no delay of a proxy.
"""

import argparse
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from functools import partial
from typing import NamedTuple

from bench import patroni_cluster
from bench.patroni_cluster import DEFAULTS, SHORTEST, Patroni, Timeouts
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, table
from heartbeat.config.initial_timeouts import PATIENT
from lab.namespaces.lab import Lab, boottime
from lab.namespaces.node import LabError
from tests.drivers.postgresql.clients import SYNCHRONOUS
from tests.drivers.postgresql.cluster import Database, cluster, missing
from tests.drivers.testbed.bmcs import LOGIN, simulated_bmcs
from tests.drivers.testbed.bmcs import missing as missing_bmcs

NODES = ("node1", "node2", "node3")
PAUSE_S = 0.02
WAIT_S = 120.0
BOOT_S = 3.0
"""The delay before a fenced node starts its daemons, which would otherwise take CPU time from the failover."""
KEEPALIVE_S = 0.5
AFTERMATH_S = 2.0
"""How long the measurement continues after the first commit, in case commits block again."""

Product = Database | Patroni


class Contestant(NamedTuple):
    """A product with its settings."""

    title: str
    start: Callable[[], AbstractContextManager[Product]]
    period_s: float
    """The interval of its heartbeats or lease renewals. The power cuts are spread evenly over this interval."""


class Gaps(NamedTuple):
    """The longest time without a commit in each round, in milliseconds."""

    switchovers: list[float]
    power_cuts: list[float]


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    options = _options()
    clean_up_on_sigterm()
    contestants = {
        "ours": Contestant("Pacekeeper", partial(_pacekeeper, options.fence_seconds), KEEPALIVE_S),
        "patroni": Contestant("Patroni", partial(_patroni, DEFAULTS), DEFAULTS.loop_wait),
        "shortest": Contestant("Patroni, shortest timeouts", partial(_patroni, SHORTEST), SHORTEST.loop_wait),
    }
    print_line(machine())
    results: dict[str, Gaps] = {}
    status = 0
    for key in options.only or contestants:
        contestant = contestants[key]
        if reason := missing() or (missing_bmcs() if key == "ours" else patroni_cluster.missing()):
            print_line(f"skipped: {contestant.title}: {reason}")
            continue
        print_line(contestant.title if key == "ours" else f"{contestant.title} ({patroni_cluster.versions()})")
        try:
            results[contestant.title] = measure(contestant, options.switchovers, options.power_cuts)
        except KeyboardInterrupt:
            return 130
        except LabError as error:
            sys.stderr.write("\n".join([f"postgresql: {error}", *getattr(error, "__notes__", ()), ""]))
            status = 1
    print_line(f"\n{report(results)}")
    return status


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.postgresql", description=__doc__)
    parser.add_argument("--switchovers", type=int, default=3, metavar="N")
    parser.add_argument("--power-cuts", type=int, default=2, metavar="N")
    parser.add_argument("--fence-seconds", type=float, default=1.0, metavar="S", help="time until a BMC cuts the power")
    parser.add_argument("--only", nargs="+", choices=("ours", "patroni", "shortest"))
    return parser.parse_args()


@contextmanager
def _pacekeeper(fence_s: float) -> Iterator[Product]:
    with (
        cluster(len(NODES), start_delay_s=BOOT_S, timeouts=PATIENT) as lab,
        simulated_bmcs(lab) as bmcs,
        closing(Database(lab, PAUSE_S)) as database,
    ):
        for bmc in bmcs.values():
            bmc.latency_s = fence_s
        addresses = [f"{node}:ip={bmc.address}" for node, bmc in bmcs.items()]
        lab[NODES[0]].run(["crm", "-F", "configure", "delete", "power"])
        lab[NODES[0]].run(["crm", "-y", "cluster", "fence-setup", "fence_ipmilan", *LOGIN.split(), *addresses])
        database.create()
        yield database


@contextmanager
def _patroni(timeouts: Timeouts) -> Iterator[Product]:
    with Lab.create(NODES) as lab, closing(Patroni(lab, timeouts, PAUSE_S)) as patroni:
        yield patroni


def measure(contestant: Contestant, switchovers: int, power_cuts: int) -> Gaps:
    """Start a cluster and measure its gaps. Raises LabError if it loses a row or does not recover."""
    gaps = Gaps([], [])
    with contestant.start() as product:
        for _ in range(switchovers):
            primary = product.wait_until_redundant(WAIT_S)
            target = next(name for name, state in product.clients.standbys(primary).items() if state in SYNCHRONOUS)
            gaps.switchovers.append(_gap_ms(product, primary, partial(product.switch_over, primary, target)))
            print_line(f"  switchover from {primary}: {gaps.switchovers[-1]:.0f} ms")
        for number in range(power_cuts):
            primary = product.wait_until_redundant(WAIT_S)
            time.sleep(contestant.period_s * (number + 0.5) / power_cuts)
            gaps.power_cuts.append(_gap_ms(product, primary, partial(product.lab.power_cut, primary)))
            print_line(f"  power cut of {primary}: {gaps.power_cuts[-1]:.0f} ms")
            product.lab[primary].ensure_on()
    return gaps


def _gap_ms(product: Product, primary: str, interrupt: Callable[[], object]) -> float:
    clients = product.clients
    clients.wait_for_writes(WAIT_S)
    since = boottime()
    interrupt()
    clients.wait_for_writes(WAIT_S)
    time.sleep(AFTERMATH_S)
    clients.wait_for_writes(WAIT_S)
    gap_s = clients.longest_gap_s(since)
    if (successor := clients.primary()) in ("", primary):
        raise LabError(f"no other node took over from {primary}")
    if lost := clients.missing_rows(successor, boottime()):
        raise LabError(f"{successor} lacks {len(lost)} acknowledged rows")
    return gap_s * 1000


def report(results: dict[str, Gaps]) -> str:
    """Format the median, minimum and maximum gaps, and the ratios of the first contestant to the others."""
    rows = [("gap in writes, ms", "switchover", "power cut")]
    rows += [(title, cell(gaps.switchovers), cell(gaps.power_cuts)) for title, gaps in results.items()]
    titles = list(results)
    for title in titles[1:]:
        switchover, power_cut = map(ratio, results[title], results[titles[0]], strict=False)
        rows.append((f"{titles[0]} / {title}", switchover, power_cut))
    return table(rows)


if __name__ == "__main__":
    sys.exit(main())
