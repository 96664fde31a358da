"""The command line of `./run soak`."""

import argparse
import os
import random
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from heartbeat.config.cluster_stack import ENGINES
from heartbeat.messages import Engine
from lab.namespaces import corosync
from lab.namespaces.node import LabError
from lab.soak.cluster import Site, lacking
from lab.soak.combined import CombinedSite
from lab.soak.report import as_json, as_text
from lab.soak.runner import Soak
from lab.testbed import containers

NOT_HERE = 3
"""The exit code if this machine lacks a prerequisite."""


def main() -> int:
    """Run the soak test. Return 0 if it passed, 1 if it failed, and 130 if it was interrupted."""
    options = _options()
    if reason := lacking() or (options.engine == "corosync" and corosync.missing()):
        sys.stderr.write(f"soak: cannot run on this machine: {reason}\n")
        return NOT_HERE
    seed = options.seed if options.seed is not None else random.SystemRandom().randrange(1, 1_000_000)
    progress = sys.stderr if options.json else sys.stdout

    def say(line: str) -> None:
        progress.write(line + "\n")
        progress.flush()

    say(f"seed {seed}")
    site: Site | None = None
    try:
        site = _site(options, seed, say)
        soak = Soak(site, seed, say)
        soak.run(options.minutes)
        if options.logs is not None:
            soak.keep_logs(options.logs)
        elif not soak.result.good:
            soak.keep_logs(logs := Path(tempfile.mkdtemp(prefix="pacekeeper-soak-")))
            say(f"the nodes' logs are in {logs}")
    except KeyboardInterrupt:
        sys.stderr.write("interrupted; cleaning up\n")
        return 130
    except LabError as error:
        sys.stderr.write(f"soak: {error}\n")
        return 1
    finally:
        if site is not None:
            site.close()
    sys.stdout.write(as_json(soak.result) + "\n" if options.json else "\n" + as_text(soak.result))
    return 0 if soak.result.good else 1


def _site(options: argparse.Namespace, seed: int, say: Callable[[str], None]) -> Site:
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
    return Site(random.Random(seed).choice((2, 3)), engine)


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./run soak", description="Run services under random faults, and check every acknowledged write."
    )
    parser.add_argument("minutes", type=float, metavar="MINUTES", help="duration of the test")
    parser.add_argument("--seed", type=int, help="repeat the faults of an earlier run (default: a random seed)")
    parser.add_argument("--engine", choices=ENGINES, help="the cluster stack (default: corosync, if installed)")
    parser.add_argument("--database-only", action="store_true", help="omit the remote node, the bundle and the guest")
    parser.add_argument("--json", action="store_true", help="print one JSON object at the end; progress goes to stderr")
    parser.add_argument("--logs", type=Path, metavar="DIR", help="save the nodes' logs in DIR, even if the test passes")
    return parser.parse_args()


if __name__ == "__main__":
    sys.exit(main())
