"""Measures how soon a cluster recovers from a failure, and how long a temporary fault may last without harm.

The nodes run Debian 13, and fence each other with fence_ipmilan and simulated BMCs. Each product uses its own resource
agents. The client requests a page every 20 ms.

faults that run --rounds times, spread evenly over the monitor interval of 10 s:
  power-cut      the active node is switched off, and its BMC stays reachable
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
  pacekeeper              the settings of `crm cluster init`, `fence-setup` and the nginx wizard
  pacekeeper-fast         the same with `--fast-failover`
  pacekeeper-corosync     like pacekeeper, but with `--engine corosync`
  pacekeeper-equal        on Corosync with the `token` of 5 s that crmsh sets
  pacemaker               the settings of crmsh's `cluster init`; in a pair, the passive node waits 5 s before fencing
  pacemaker-3s            the same with Corosync's default token timeout
  pacemaker-crmsh-delays  like pacemaker, but with the much longer fencing delays that crmsh gives a pair
"""

import argparse
import math
import multiprocessing
import os
import sys
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from bench import memory
from bench.downtime.faults import FAULTS, TEMPORARY_FAULTS, Experiment
from bench.downtime.products import PRODUCTS
from bench.downtime.results import ClusterResults, recovery_table, tolerance_table
from bench.reporting import clean_up_on_sigterm, machine, print_line
from lab.namespaces.node import LabError, Node
from lab.testbed import bmcs
from lab.testbed.systemd_node import unavailable
from tests.lab.debian_13 import Debian13Node
from tests.lab.debian_site import machines
from tests.roots import images

_PACKAGES = (
    "systemd systemd-sysv dbus iproute2 procps psmisc kmod python3 curl nginx fence-agents-ipmilan ipmitool openipmi "
    "pacemaker pacemaker-cli-utils corosync crmsh resource-agents openssh-server csync2 cpio sudo iputils-ping"
)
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
    parser.add_argument(
        "--products",
        nargs="+",
        choices=PRODUCTS,
        default=["pacekeeper", "pacemaker"],
        metavar="PRODUCT",
        help="the first is compared with the others (default: pacekeeper pacemaker)",
    )
    parser.add_argument("--nodes", nargs="+", type=int, choices=(2, 3), default=[2, 3])
    faults = [*FAULTS, *TEMPORARY_FAULTS]
    parser.add_argument("--faults", nargs="+", choices=faults, default=faults, metavar="FAULT", help="default: all")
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
    clusters = [(product, count) for count in options.nodes for product in options.products]
    try:
        results = dict(zip(clusters, measure_all(clusters, options), strict=True))
    except KeyboardInterrupt:
        return 130
    for count in options.nodes:
        for fault in options.faults:
            title = f"{fault}, {count} nodes"
            if fault in FAULTS:
                runs = {name: results[name, count].recoveries.get(fault, []) for name in options.products}
                print_line(f"\n{recovery_table(title, runs)}")
            else:
                outcomes = {name: results[name, count].outcomes.get(fault, []) for name in options.products}
                print_line(f"\n{tolerance_table(title, options.durations, outcomes)}")
    return int(any(each.has_failed for each in results.values()))


def measure_all(clusters: Sequence[tuple[str, int]], options: argparse.Namespace) -> list[ClusterResults]:
    """Measure each pair of a product and a node count, in sequence or in parallel."""
    if not options.parallel:
        return [measure(product, count, options) for product, count in clusters]
    with ProcessPoolExecutor(len(clusters), multiprocessing.get_context("fork"), _initialize_worker) as pool:
        try:
            futures = [pool.submit(measure, product, count, options) for product, count in clusters]
            return [future.result() for future in futures]
        except KeyboardInterrupt:
            for worker in multiprocessing.active_children():
                worker.terminate()
            raise


def _initialize_worker() -> None:
    """Leave Ctrl-C to the parent, because a second signal would interrupt the worker's cleanup."""
    os.setpgrp()
    clean_up_on_sigterm()


def measure(product: str, count: int, options: argparse.Namespace) -> ClusterResults:
    """Set up a new cluster and return its measurements. If it fails, print the error and return those so far."""
    results = ClusterResults()
    label = f"{product}, {count} nodes"
    try:
        with (
            machines(count, packages=["openssh-server"], kind=BenchmarkNode) as site,
            bmcs.simulated_bmcs(site.lab, boot_nodes=False) as devices,
        ):
            PRODUCTS[product](site, devices)
            # Prevent failback, which would only prolong the pauses between measurements.
            site.do("crm_attribute --type rsc_defaults --name resource-stickiness --update 100")
            if options.show_settings:
                print_line(site.ask(_SHOW_SETTINGS))
            experiment = Experiment(site, devices)
            if options.idle:
                print_line(f"  {label}, idle: {idle_usage(site[experiment.prepare()], options.idle)}")
            run_faults(experiment, label, options, results)
    except (LabError, images.CannotBootstrap) as error:
        sys.stderr.write("\n".join([f"downtime: {label}: {error}", *getattr(error, "__notes__", ()), ""]))
        results.has_failed = True
    return results


def run_faults(experiment: Experiment, label: str, options: argparse.Namespace, results: ClusterResults) -> None:
    """Inject the selected faults. Print each measurement and add it to `results`."""
    for fault in options.faults:
        if fault in FAULTS:
            for number in range(options.rounds):
                phases = FAULTS[fault](experiment, (number + 0.5) / options.rounds)
                results.recoveries.setdefault(fault, []).append(phases)
                print_line(f"  {label}, {fault}: {sum(phases.values())} ms {phases}")
        else:
            for seconds in options.durations:
                outcome = TEMPORARY_FAULTS[fault](experiment, seconds)
                results.outcomes.setdefault(fault, []).append(outcome)
                print_line(f"  {label}, {fault} of {seconds:g} s: {outcome}")


def idle_usage(node: Node, seconds: int) -> str:
    """Describe the CPU usage and proportional set size of a node's cluster daemons."""
    with_tools, percent = memory.measure_node(node, "idle", seconds)
    mib = memory.without_tool_server(node).pss_kib / 1024
    return f"{percent:.2f}% of a core, {mib:.0f} MiB, or {with_tools.pss_kib / 1024:.0f} MiB after using a tool"


if __name__ == "__main__":
    sys.exit(main())
