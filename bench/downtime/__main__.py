"""Measures how soon a cluster recovers from a failure, and how long a temporary fault may last without harm.

The nodes run Debian 13, and fence each other with fence_ipmilan and simulated BMCs. Each product uses its own resource
agents. The client requests a page every 20 ms.

faults that run --rounds times, spread evenly over the monitor interval of 10 s:
  power-cut      the active node is switched off, and its BMC stays reachable
  pulled-cord    the active node and its BMC lose power; the second fencing level is a PDU, whose outlet reports "on"
  outlet-off     the same, but the outlet was switched off and reports "off"
  hang           the active node has power, but is silent
  kill           nginx is killed
  move           an administrator moves the service

temporary faults, which run once for each of --durations:
  switch         the switch drops all traffic, including the client's and the BMCs'
  partition      the same, but the BMCs stay reachable
  stall          the active node's processes are paused
  stall-passive  another node's processes are paused

The downtime of a temporary fault includes the fault itself. "restart" means that nginx was restarted on any node.

products:
  pacekeeper           the settings of `crm cluster init`, `fence-setup` and the nginx wizard, with unmeasured BMCs
  pacekeeper-measured  the same after `crm cluster fence-test --reset` of each node
  pacekeeper-arbiter   a pair with an arbiter
  pacekeeper-fast      like pacekeeper, but with `--fast-failover`
  pacekeeper-corosync  like pacekeeper, but with `--engine corosync`
  pacekeeper-equal     on Corosync with the `token` of 5 s that crmsh sets
  pacemaker            the settings of crmsh's `cluster init` and `join`; a pair's passive node waits 60 to 90 s
  pacemaker-qdevice    a pair with a quorum device, for which crmsh sets no fencing delays
  pacemaker-3s         like pacemaker, but with Corosync's default token timeout
  pacemaker-5s-delay   like pacemaker, but a pair's passive node waits only 5 s

--rows selects the fault, the node count and the products of a row in docs/user/performance.md.
"""

import argparse
import math
import multiprocessing
import os
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from threading import Barrier

from bench import memory
from bench.downtime.faults import FAULTS, TEMPORARY_FAULTS, Experiment
from bench.downtime.pdu import Pdu
from bench.downtime.products import PRODUCTS, Hardware
from bench.downtime.results import ClusterResults, recovery_table, tolerance_table
from bench.downtime.rows import ROWS, Cluster, Row, cluster_of, faults_by_cluster
from bench.reporting import clean_up_on_sigterm, machine, print_line
from lab.namespaces.node import LabError, Node
from tests.drivers.testbed import bmcs
from tests.drivers.testbed.systemd_node import unavailable
from tests.lab.debian_13 import Debian13Node
from tests.lab.debian_site import machines
from tests.roots import images

_PACKAGES = (
    "systemd systemd-sysv dbus iproute2 procps psmisc kmod python3 curl nginx fence-agents-ipmilan ipmitool openipmi "
    "pacemaker pacemaker-cli-utils corosync crmsh resource-agents openssh-server csync2 cpio sudo iputils-ping "
    "corosync-qdevice corosync-qnetd"
)
_BMC_RESPONSE_S = 1.0
"""The time from an `off` command until a BMC reports "off"."""
_STAGGER_S = 7
"""The interval between the first faults of parallel clusters, so that their failovers do not compete for the CPUs."""
_SHOW_SETTINGS = """\
dpkg-query --show pacekeeper pacemaker corosync crmsh resource-agents 2>/dev/null
grep -sE '^(deadtime|keepalive)' /etc/ha.d/ha.cf
corosync-cmapctl -g runtime.config.totem.token runtime.config.totem.consensus 2>/dev/null
crm configure show
"""


class BenchmarkNode(Debian13Node):
    """A Debian 13 node with nginx and the Pacemaker stack installed."""

    @classmethod
    def image(cls) -> Path:
        return images.image(13, _PACKAGES)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m bench.downtime", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rows", nargs="+", choices=ROWS, metavar="ROW", help=f"measure these rows: {' '.join(ROWS)}")
    parser.add_argument(
        "--products",
        nargs="+",
        choices=PRODUCTS,
        metavar="PRODUCT",
        help="the first is compared with the others (default: pacekeeper pacemaker)",
    )
    parser.add_argument("--nodes", nargs="+", type=int, choices=(2, 3), help="default: 2 3")
    faults = [*FAULTS, *TEMPORARY_FAULTS]
    parser.add_argument("--faults", nargs="+", choices=faults, metavar="FAULT", help="default: all")
    parser.add_argument(
        "--durations",
        nargs="+",
        type=float,
        default=[2, 6, 8, 10, 15, 30],
        metavar="SECONDS",
        help="the lengths of each temporary fault (default: 2 6 8 10 15 30)",
    )
    parser.add_argument(
        "--parallel", action="store_true", help="run all clusters at once; this distorts kill, move and --idle"
    )
    parser.add_argument("--rounds", type=int, default=5, help="repetitions of each fault (default: 5)")
    parser.add_argument(
        "--idle", type=int, metavar="SECONDS", help="also measure the active node's memory and CPU usage"
    )
    parser.add_argument("--show-settings", action="store_true", help="print each cluster's versions and configuration")
    options = parser.parse_args()
    if options.rows and (options.products or options.nodes or options.faults):
        parser.error("--rows cannot be combined with --products, --nodes or --faults")
    options.products = options.products or ["pacekeeper", "pacemaker"]
    options.nodes = options.nodes or [2, 3]
    options.faults = options.faults or faults
    if 3 in options.nodes and any(PRODUCTS[product].has_tiebreaker for product in options.products):
        parser.error("a product with an arbiter or a quorum device needs --nodes 2")
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not all(0 < seconds < math.inf for seconds in options.durations):
        parser.error("--durations must be positive numbers")
    if reason := unavailable() or bmcs.missing():
        parser.error(reason)
    return options


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    options = parse_options()
    clean_up_on_sigterm()
    print_line(machine())
    rows = selected_rows(options)
    clusters = faults_by_cluster(rows)
    try:
        results = dict(zip(clusters, measure_all(clusters, options), strict=True))
    except KeyboardInterrupt:
        return 130
    for row in rows:
        title = f"{row.fault}, {row.nodes} nodes"
        measured = {product: results[cluster_of(row, product)] for product in row.products}
        if row.fault in FAULTS:
            runs = {product: each.recoveries.get(row.fault, []) for product, each in measured.items()}
            print_line(f"\n{recovery_table(title, runs)}")
        else:
            outcomes = {product: each.outcomes.get(row.fault, []) for product, each in measured.items()}
            print_line(f"\n{tolerance_table(title, options.durations, outcomes)}")
    return int(any(each.has_failed for each in results.values()))


def selected_rows(options: argparse.Namespace) -> list[Row]:
    """Return the named rows, or else each combination of the selected node counts and faults."""
    if options.rows:
        return [ROWS[name] for name in options.rows]
    return [Row(fault, count, tuple(options.products)) for count in options.nodes for fault in options.faults]


def measure_all(clusters: Mapping[Cluster, Sequence[str]], options: argparse.Namespace) -> list[ClusterResults]:
    """Measure the faults of each cluster, in sequence or in parallel."""
    if not options.parallel:
        return [measure(cluster, faults, options) for cluster, faults in clusters.items()]
    context = multiprocessing.get_context("fork")
    with context.Manager() as manager, ProcessPoolExecutor(len(clusters), context, _initialize_worker) as pool:
        all_set_up = manager.Barrier(len(clusters))
        try:
            futures = [pool.submit(measure, *each, options, all_set_up) for each in clusters.items()]
            return [future.result() for future in futures]
        except KeyboardInterrupt:
            for worker in multiprocessing.active_children():
                worker.terminate()
            raise


def _initialize_worker() -> None:
    """Leave Ctrl-C to the parent, because a second signal would interrupt the worker's cleanup."""
    os.setpgrp()
    clean_up_on_sigterm()


def measure(
    cluster: Cluster, faults: Sequence[str], options: argparse.Namespace, all_set_up: Barrier | None = None
) -> ClusterResults:
    """Set up a new cluster and return its measurements. If it fails, print the error and return those so far.

    The first fault waits for `all_set_up`, because setting up the other clusters keeps the processors busy.
    """
    results = ClusterResults()
    product = PRODUCTS[cluster.product]
    try:
        with ExitStack() as stack:
            try:
                hardware = stack.enter_context(hardware_of(cluster))
                product.set_up(hardware)
                # Prevent failback, which would only prolong the pauses between measurements.
                hardware.site.do("crm_attribute --type rsc_defaults --name resource-stickiness --update 100")
                experiment = Experiment(hardware, product.before_fault)
                active = experiment.prepare()
                print_line(f"  {cluster}: ready")
            finally:
                place = all_set_up.wait() if all_set_up is not None else 0
            time.sleep(place * _STAGGER_S)
            if options.show_settings:
                print_line(hardware.site.ask(_SHOW_SETTINGS))
            if options.idle:
                print_line(f"  {cluster}, idle: {idle_usage(hardware.site[active], options.idle)}")
            for fault in faults:
                run_fault(experiment, cluster, fault, options, results)
    except (LabError, images.CannotBootstrap) as error:
        sys.stderr.write("\n".join([f"downtime: {cluster}: {error}", *getattr(error, "__notes__", ()), ""]))
        results.has_failed = True
    return results


@contextmanager
def hardware_of(cluster: Cluster) -> Iterator[Hardware]:
    """Yield the booted machines and the fence devices of a cluster."""
    count = cluster.nodes + PRODUCTS[cluster.product].has_tiebreaker
    with ExitStack() as stack:
        site = stack.enter_context(machines(count, packages=["openssh-server"], kind=BenchmarkNode))
        devices = stack.enter_context(bmcs.simulated_bmcs(site.lab, site.names[: cluster.nodes], boot_nodes=False))
        for bmc in devices.values():
            bmc.latency_s = _BMC_RESPONSE_S / 2
            bmc.status_delay_s = _BMC_RESPONSE_S
        pdu = stack.enter_context(closing(Pdu(site.lab, devices))) if cluster.has_pdu else None
        yield Hardware(site, devices, pdu, site.names[-1] if count > cluster.nodes else "")


def run_fault(
    experiment: Experiment, cluster: Cluster, fault: str, options: argparse.Namespace, results: ClusterResults
) -> None:
    """Inject a fault repeatedly. Print each measurement and add it to `results`."""
    if fault in FAULTS:
        for number in range(options.rounds):
            phases = FAULTS[fault](experiment, (number + 0.5) / options.rounds)
            results.recoveries.setdefault(fault, []).append(phases)
            print_line(f"  {cluster}, {fault}: {sum(phases.values())} ms {phases}")
    else:
        for seconds in options.durations:
            outcome = TEMPORARY_FAULTS[fault](experiment, seconds)
            results.outcomes.setdefault(fault, []).append(outcome)
            print_line(f"  {cluster}, {fault} of {seconds:g} s: {outcome}")


def idle_usage(node: Node, seconds: int) -> str:
    """Describe the CPU usage and proportional set size of a node's cluster daemons."""
    memory.end_tool_server(node)
    used, percent = memory.measure_node(node, "idle", seconds)
    return f"{percent:.2f}% of a core, {used.pss_kib / 1024:.0f} MiB"


if __name__ == "__main__":
    sys.exit(main())
