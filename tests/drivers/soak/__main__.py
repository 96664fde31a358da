"""The command line of `./run soak`."""

import argparse
import os
import random
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from heartbeat.config.cluster_stack import ENGINES
from heartbeat.messages import Engine
from lab.namespaces import corosync
from tests.drivers.soak.cluster import Site, lacking
from tests.drivers.soak.combined import CombinedSite
from tests.drivers.soak.report import as_json, as_text
from tests.drivers.soak.runner import Soak
from tests.drivers.testbed import containers
from tests.drivers.testbed.fault_loop import argument_parser, exit_code


def main() -> int:
    """Run the soak test and return its exit code."""
    options = _options()
    return exit_code(lacking() or (corosync.missing() if options.engine == "corosync" else ""), lambda: _run(options))


def _run(options: argparse.Namespace) -> bool:
    progress = sys.stderr if options.json else sys.stdout

    def say(line: str) -> None:
        progress.write(line + "\n")
        progress.flush()

    say(f"seed {options.seed}")
    with closing(_site(options, say)) as site:
        soak = Soak(site, options.seed, say)
        soak.run(options.minutes)
        if options.logs is not None or not soak.result.good:
            say(f"the nodes' logs are in {soak.keep_logs(options.logs)}")
    sys.stdout.write(as_json(soak.result) + "\n" if options.json else "\n" + as_text(soak.result))
    return soak.result.good


def _site(options: argparse.Namespace, say: Callable[[str], None]) -> Site:
    """Build the cluster with every feature that this machine supports, and report the features that it lacks."""
    engine: Engine = options.engine or (
        corosync.usual_engine() if os.environ.get(corosync.ENGINE_VARIABLE) else "corosync"
    )
    if engine == "corosync" and (reason := corosync.missing()):
        say(f"Using the native stack: {reason}.")
        engine = "heartbeat"
    if not options.database_only:
        if not (reason := containers.missing()):
            return CombinedSite(3, engine)
        say(f"Running without the remote node, the bundle and the guest: {reason}.")
    return Site(random.Random(options.seed).choice((2, 3)), engine)


def _options() -> argparse.Namespace:
    parser = argument_parser("./run soak", "Run services under random faults, and check every acknowledged write.")
    parser.add_argument("minutes", type=float, metavar="MINUTES", help="duration of the test")
    parser.add_argument("--engine", choices=ENGINES, help="the cluster stack (default: corosync, if installed)")
    parser.add_argument("--database-only", action="store_true", help="omit the remote node, the bundle and the guest")
    parser.add_argument("--json", action="store_true", help="print one JSON object at the end; progress goes to stderr")
    parser.add_argument("--logs", type=Path, metavar="DIR", help="save the nodes' logs in DIR, even if the test passes")
    return parser.parse_args()


if __name__ == "__main__":
    sys.exit(main())
