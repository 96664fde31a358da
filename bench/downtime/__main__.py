"""Measures the downtime that a client sees after a power cut, a hung node, a killed nginx and a planned move.

The nodes run Debian 13, and fence each other with fence_ipmilan and simulated BMCs. Each product uses its own resource
agents. The client requests a page every 20 ms. The faults are spread evenly over the monitor interval of 10 s.

products:
  pacekeeper              the settings of `crm cluster init`, `fence-setup` and the nginx wizard
  pacekeeper-corosync     the same with `--engine corosync`
  pacemaker               the settings of crmsh's `cluster init`; in a pair, the passive node waits 5 s before fencing
  pacemaker-3s            the same with Corosync's default token timeout, which equals Pacekeeper's deadtime
  pacemaker-crmsh-delays  like pacemaker, but with the much longer fencing delays that crmsh gives a pair
"""

import argparse
import sys
from pathlib import Path

from bench import memory
from bench.downtime.bmcs import Bmcs
from bench.downtime.faults import FAULTS, Experiment, Phases
from bench.downtime.products import PRODUCTS
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, spread, table
from lab.namespaces.node import LabError, Node
from lab.namespaces.systemd_node import unavailable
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


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.downtime", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--products",
        nargs="+",
        choices=PRODUCTS,
        default=["pacekeeper", "pacemaker", "pacemaker-3s"],
        metavar="PRODUCT",
        help="the first is compared with the others (default: pacekeeper pacemaker pacemaker-3s)",
    )
    parser.add_argument("--nodes", nargs="+", type=int, choices=(2, 3), default=[2, 3])
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS))
    parser.add_argument("--rounds", type=int, default=5, help="repetitions of each fault (default: 5)")
    parser.add_argument(
        "--idle", type=int, metavar="SECONDS", help="also measure the active node's memory and CPU usage"
    )
    parser.add_argument("--show-settings", action="store_true", help="print each cluster's versions and configuration")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if reason := unavailable():
        parser.error(reason)
    clean_up_on_sigterm()
    print_line(machine())
    try:
        for count in options.nodes:
            results = {product: measure(product, count, options) for product in options.products}
            for fault in options.faults:
                print_line(report(f"{fault}, {count} nodes", {name: runs[fault] for name, runs in results.items()}))
    except KeyboardInterrupt:
        return 130
    except (LabError, images.CannotBootstrap) as error:
        sys.stderr.write("\n".join([f"downtime: {error}", *getattr(error, "__notes__", ()), ""]))
        return 1
    return 0


def measure(product: str, count: int, options: argparse.Namespace) -> dict[str, list[Phases]]:
    """Set up a new cluster and return the measurements of each fault."""
    results: dict[str, list[Phases]] = {fault: [] for fault in options.faults}
    with machines(count + 1, packages=["openssh-server"], kind=BenchmarkNode) as site:
        *nodes, bmc_host = site.names
        bmcs = Bmcs(site, nodes, bmc_host)
        PRODUCTS[product](site, bmcs)
        # Prevent failback, which would only prolong the pauses between measurements.
        site.do("crm_attribute --type rsc_defaults --name resource-stickiness --update 100")
        if options.show_settings:
            print_line(site.ask(_SHOW_SETTINGS))
        experiment = Experiment(site, bmcs)
        if options.idle:
            print_line(f"  {product}, {count} nodes, idle: {idle_usage(site[experiment.prepare()], options.idle)}")
        for fault, runs in results.items():
            for number in range(options.rounds):
                runs.append(FAULTS[fault](experiment, (number + 0.5) / options.rounds))
                print_line(f"  {product}, {count} nodes, {fault}: {sum(runs[-1].values())} ms {runs[-1]}")
    return results


def idle_usage(node: Node, seconds: int) -> str:
    """Describe the CPU usage and proportional set size of a node's cluster daemons."""
    with_tools, percent = memory.measure_node(node, "idle", seconds)
    mib = memory.without_tool_server(node).pss_kib / 1024
    return f"{percent:.2f}% of a core, {mib:.0f} MiB, or {with_tools.pss_kib / 1024:.0f} MiB after using a tool"


def report(title: str, results: dict[str, list[Phases]]) -> str:
    """Format each product's downtime, its ratio to the first product's, and the median of each phase."""
    downtimes = {product: [sum(run.values()) for run in runs] for product, runs in results.items()}
    first = next(iter(results))
    rows = [[f"{title} (ms)", "downtime", f"{first} / this", *results[first][0]]]
    for product, runs in results.items():
        phases = [f"{spread([run[phase] for run in runs]).median:.0f}" for phase in runs[0]]
        rows.append([product, cell(downtimes[product]), ratio(downtimes[product], downtimes[first]), *phases])
    return f"\n{table(rows)}"


if __name__ == "__main__":
    sys.exit(main())
