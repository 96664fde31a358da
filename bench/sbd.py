"""Compares the downtime of a two-node SBD cluster with that of another installation, and with the drill's estimate.

usage: python -m bench.sbd [--rounds N] [--engine STACK] [--deadtime SECONDS] [--boot SECONDS|never ...] [DIRECTORY]

DIRECTORY holds the other installation's commands, such as .venv/bin in a checkout of a release outside /tmp and /root.
Each round crashes the active node, which starts systemd again after the boot time. Every version and boot time has its
own cluster. The clusters run at the same time, because they mostly wait.
"""

import argparse
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import msgspec

from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, table
from heartbeat.config.cluster_stack import ENGINES
from heartbeat.config.initial_timeouts import PATIENT
from lab.namespaces.node import COMMANDS, LabError
from tests.drivers.testbed.sbd_pair import SbdPair, sbd_pair, unavailable


class Result(msgspec.Struct, frozen=True):
    """The measurements of one cluster."""

    estimate_s: float
    """The drill's estimate before the first fencing."""
    downtimes_s: list[float]
    resets: int
    """How often sbd reset a node, in addition to the crashes."""


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.sbd", description=__doc__)
    parser.add_argument("directory", type=Path, nargs="?")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--engine", choices=ENGINES, default="heartbeat")
    parser.add_argument("--deadtime", type=int, default=PATIENT.deadtime_ms // 1000)
    parser.add_argument("--boot", type=boot_time, nargs="+", default=[0, 15, None])
    options = parser.parse_args()
    if options.directory and not (options.directory / "heartbeat").is_file():
        parser.error(f"{options.directory} does not contain the command 'heartbeat'")
    if reason := unavailable():
        parser.error(reason)
    clean_up_on_sigterm()
    print_line(machine())
    versions = {"this": COMMANDS} | ({"other": options.directory.absolute()} if options.directory else {})
    cases = [(boot_s, version) for boot_s in options.boot for version in versions]
    stopping = threading.Event()
    try:
        with ExitStack() as labs, ThreadPoolExecutor(len(cases)) as pool:
            pairs = {
                case: labs.enter_context(sbd_pair(options.deadtime, options.engine, versions[case[1]]))
                for case in cases
            }
            runs = {case: pool.submit(_measure, pair, *case, options.rounds, stopping) for case, pair in pairs.items()}
            try:
                results = {case: run.result() for case, run in runs.items()}
            finally:
                stopping.set()
    except KeyboardInterrupt:
        return 130
    except (LabError, TimeoutError) as error:
        sys.stderr.write(f"sbd: {error}\n")
        return 1
    rows = [("boot", "version", "downtime in s", "this / other", "drill in s", "further resets")]
    for (boot_s, version), each in results.items():
        share = ratio(each.downtimes_s, results[boot_s, "this"].downtimes_s) if version == "other" else ""
        downtime, estimate = cell(each.downtimes_s), f"{each.estimate_s:.1f}"
        rows.append((_boot_text(boot_s), version, downtime, share, estimate, str(each.resets)))
    print_line("\n" + table(rows))
    return 0


def boot_time(word: str) -> int | None:
    """Parse a number of seconds, or `never`."""
    return None if word == "never" else int(word)


def _boot_text(boot_s: int | None) -> str:
    return "never" if boot_s is None else f"after {boot_s} s"


def _measure(pair: SbdPair, boot_s: int | None, version: str, rounds: int, stopping: threading.Event) -> Result:
    estimate_s = pair.estimate_s(pair.starts()[-1].node)
    downtimes_s: list[float] = []
    while len(downtimes_s) < rounds and not stopping.is_set():
        pair.boot_s = boot_s
        downtimes_s.append(pair.crash(pair.starts()[-1].node))
        print_line(f"  {version} version, boot {_boot_text(boot_s)}: {downtimes_s[-1]:.1f} s")
        pair.boot_s = boot_s or 0
        pair.settle()
    return Result(estimate_s, downtimes_s, len(pair.resets))


if __name__ == "__main__":
    sys.exit(main())
