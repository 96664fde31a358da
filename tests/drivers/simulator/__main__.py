"""Runs simulator seeds from the command line.

usage: python -m tests.drivers.simulator [--seeds N | --seed S] [--seconds T] [--verbose] [--jobs J] [--record FILE]
"""

import argparse
import gc
import random
import sys
import time
from collections import Counter
from collections.abc import Iterable
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from itertools import islice, repeat
from multiprocessing import get_context
from pathlib import Path

import msgspec

from lab.simulator.scenario import (
    COMBINED,
    DISK_COPY_SEEDS,
    LARGE_CLUSTER_SEEDS,
    LINEARIZABILITY_SEEDS,
    ON_COROSYNC,
    RACE_SEEDS,
    SEEDS,
)
from tests.drivers.simulator.combined import features
from tests.drivers.simulator.runner import (
    MUST_BE_REACHED,
    REACHED_IN_RACES,
    REACHED_IN_STORMS,
    REACHED_ON_COROSYNC,
    REACHED_WITH_FEATURE,
    SeedResult,
    run_seed,
)

PROGRESS_S = 300
"""The interval between progress messages."""


def main() -> int:
    """Return 0 if no seed violated an invariant and the seeds covered all required events."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.drivers.simulator", description="Simulate clusters under random faults."
    )
    parser.add_argument("--seed", type=int, help="run only this seed; add --verbose to print its trace")
    parser.add_argument("--seeds", type=int, default=100, help="number of random seeds to run (default: 100)")
    kinds = parser.add_mutually_exclusive_group()
    for option, among, what in (
        ("--many", LARGE_CLUSTER_SEEDS, "3 to 30 nodes that stall occasionally"),
        ("--combined", COMBINED, "random combinations of all features"),
        ("--corosync", ON_COROSYNC, "a simulated Corosync as the cluster stack"),
        ("--disk-copies", DISK_COPY_SEEDS, "restored snapshots and booted clones"),
        ("--histories", LINEARIZABILITY_SEEDS, "concurrent clients that write and read the CIB"),
        ("--races", RACE_SEEDS, "fence races in a pair with slow devices"),
    ):
        kinds.add_argument(option, dest="among", action="store_const", const=among, help=f"run seeds with {what}")
    for option, feature, what in (
        ("--journeys", "migration", "live migration"),
        ("--remotes", "remote", "remote nodes"),
    ):
        kinds.add_argument(
            option, dest="feature", action="store_const", const=feature, help=f"run combined seeds with {what}"
        )
    parser.add_argument("--seconds", type=float, help="start no new seed after this many seconds")
    parser.add_argument("--jobs", type=int, default=2, help="number of parallel processes (default: 2)")
    parser.add_argument("--verbose", action="store_true", help="print the trace")
    parser.add_argument(
        "--record", type=Path, help="append results to this file; results already in it count towards --seeds"
    )
    options = parser.parse_args()
    if options.seed is not None:
        result = run_seed(options.seed, verbose=options.verbose)
        sys.stdout.write("".join(f"{line}\n" for line in result.lines))
        sys.stdout.write(f"seed {result.seed}: {result.broken or 'all invariants held'} (trace {result.digest})\n")
        return 1 if result.broken else 0
    results = recorded(options.record) if options.record else []
    count = max(0, options.seeds - len(results))
    seeds = fresh_with(options.feature, count) if options.feature else fresh(count, options.among or range(SEEDS))
    results += run_many(seeds, options.jobs, options.seconds, options.record)
    sys.stdout.write(summary(results))
    return 0 if not failures(results) and not unreached(results) else 1


def fresh(count: int, among: range = range(SEEDS)) -> list[int]:
    """Return `count` random seeds from a range."""
    return [random.SystemRandom().choice(among) for _ in range(count)]


def fresh_with(feature: str, count: int) -> list[int]:
    """Return random combined seeds that have a feature."""
    seeds = map(random.SystemRandom().choice, repeat(COMBINED))
    return list(islice((seed for seed in seeds if feature in features.present(seed)), count))


def recorded(record: Path) -> list[SeedResult]:
    """Read the results that earlier runs saved with `--record`."""
    rows = msgspec.json.Decoder().decode_lines(record.read_bytes()) if record.exists() else []
    return [SeedResult(**{**row, "reached": Counter(row["reached"])}) for row in rows]


def run_many(seeds: Iterable[int], jobs: int, seconds: float | None, record: Path | None = None) -> list[SeedResult]:
    """Run seeds in parallel processes until all are done or the time limit expires.

    A run can take hours, so failures and progress are printed to standard error as they occur.
    """
    deadline = time.monotonic() + seconds if seconds is not None else None
    next_word = time.monotonic() + PROGRESS_S
    results: list[SeedResult] = []
    waiting = iter(seeds)
    with ProcessPoolExecutor(jobs, get_context("fork"), tune_garbage_collector) as pool:
        running: set[Future[SeedResult]] = set()
        while True:
            while len(running) < jobs and (deadline is None or time.monotonic() < deadline):
                seed = next(waiting, None)
                if seed is None:
                    break
                running.add(pool.submit(run_and_collect, seed))
            if not running:
                return sorted(results, key=lambda result: result.seed)
            done, running = wait(running, return_when=FIRST_COMPLETED)
            for result in (future.result() for future in done):
                results.append(result)
                if record is not None:
                    with record.open("ab") as file:
                        file.write(msgspec.json.encode(result) + b"\n")
                if result.broken:
                    sys.stderr.write(describe_failure(result))
            if time.monotonic() > next_word:
                next_word = time.monotonic() + PROGRESS_S
                sys.stderr.write(f"{len(results)} seeds done, {len(failures(results))} failed\n")


def tune_garbage_collector() -> None:
    """Make garbage collection less frequent in a worker process.

    A run creates many small objects but few cycles, so the default threshold costs a fifth of its time.
    """
    gc.freeze()
    gc.set_threshold(50_000, 20, 50)


def run_and_collect(seed: int) -> SeedResult:
    """Run a seed, then collect its cluster.

    Uncollected clusters would use hundreds of megabytes and slow later seeds.
    """
    result = run_seed(seed)
    gc.collect()
    return result


def failures(results: list[SeedResult]) -> list[SeedResult]:
    """Return the results of the seeds that failed."""
    return [result for result in results if result.broken]


def unreached(results: list[SeedResult]) -> list[str]:
    """Return the required events that occurred in none of the seeds."""
    total: Counter[str] = sum((result.reached for result in results), Counter())
    if results and all(result.seed in COMBINED for result in results):
        drawn = {feature for result in results for feature in features.present(result.seed)}
        wanted = (name for feature, names in REACHED_WITH_FEATURE.items() if feature in drawn for name in names)
        return [name for name in wanted if not total[name]]
    if results and all(result.seed in DISK_COPY_SEEDS for result in results):
        return [name for name in ("restored disks", "refused clones") if not total[name]]
    if results and all(result.seed in ON_COROSYNC for result in results):
        return [name for name in REACHED_ON_COROSYNC if not total[name]]
    if results and all(result.seed in LINEARIZABILITY_SEEDS for result in results):
        return [name for name in REACHED_IN_STORMS if not total[name]]
    if results and all(result.seed in RACE_SEEDS for result in results):
        return [name for name in REACHED_IN_RACES if not total[name]]
    return [name for name in MUST_BE_REACHED if not total[name]]


def summary(results: list[SeedResult]) -> str:
    """Format a report of the event counts, missing coverage and failed seeds."""
    total: Counter[str] = sum((result.reached for result in results), Counter())
    minutes = sum(result.virtual_ms for result in results) / 60_000
    lines = [f"{len(results)} seeds, {minutes:.0f} virtual minutes, {total['faults']} faults"]
    lines += [f"  {name:40}{count}" for name, count in sorted(total.items()) if name not in ("seeds", "faults")]
    lines += [f"not reached: {name}" for name in unreached(results)]
    return "\n".join(lines) + "\n" + "".join(map(describe_failure, failures(results)))


def describe_failure(broken: SeedResult) -> str:
    """Describe a failed seed and the command that replays it."""
    again = f".venv/bin/python -m tests.drivers.simulator --seed {broken.seed} --verbose"
    return f"seed {broken.seed}: {broken.broken}\n  to replay it, run: {again}\n"


if __name__ == "__main__":
    sys.exit(main())
