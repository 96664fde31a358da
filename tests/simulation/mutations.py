"""Searches for simulator seeds that detect small mutations of the cores.

FILE lists the mutations and is updated with the results, so an interrupted search can be resumed.
"""

import argparse
import gc
import json
import multiprocessing
import random
import sys
import tomllib
from collections.abc import Iterable, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from ipc.lazy_import import on_demand
from lab.simulator.scenario import COMBINED, LINEARIZABILITY_SEEDS, ON_COROSYNC, SEEDS
from tests.mutation_import import mutate_on_import

if TYPE_CHECKING:
    from tests.drivers.simulator import runner
else:
    runner = on_demand("tests.drivers.simulator.runner")  # Import the cores only after the mutation is installed.


class Mutation(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True):
    """A replacement for a piece of source text that occurs exactly once in a file."""

    file: str
    right: str
    wrong: str
    also: tuple[tuple[str, str, str], ...] = ()
    """File, right and wrong text of further changes, where guards in several files prevent the same harm."""
    seed: int | None = None
    """A seed that detects the mutation."""
    tried: int = 0
    """The number of seeds that have been tried without detecting it."""
    why: str = ""
    """The reason why no seed can detect the mutation, such as a redundant guard. It disables the search."""

    @property
    def changes(self) -> tuple[tuple[str, str, str], ...]:
        """File, right text and wrong text of every change."""
        return ((self.file, self.right, self.wrong), *self.also)


def read(path: Path) -> dict[str, Mutation]:
    """Read the mutations, keyed by their descriptions."""
    return msgspec.convert(tomllib.loads(path.read_text()), dict[str, Mutation])


def _write(path: Path, mutations: dict[str, Mutation]) -> None:
    parts = ["".join(line for line in path.read_text().splitlines(keepends=True) if line.startswith("#"))]
    for name, mutation in mutations.items():
        fields = msgspec.to_builtins(mutation).items()
        parts.append(f"[{json.dumps(name)}]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in fields))
    path.write_text("\n".join(parts))


def first_seen(mutation: Mutation, seeds: Iterable[int]) -> tuple[int, str] | None:
    """Return the first seed that fails under the mutation, and its error. The process must not have imported a core."""
    for change in mutation.changes:
        mutate_on_import(*change)
    for seed in seeds:
        if broken := runner.run_seed(seed).broken:
            return seed, broken
    return None


def _next_seeds(mutation: Mutation, usual: Sequence[int]) -> Sequence[int]:
    """Return the next seeds to try. Mutations of the Corosync core need Corosync seeds."""
    seeds = ON_COROSYNC[: len(usual)] if mutation.file.startswith("heartbeat/corosync/") else usual
    return seeds[mutation.tried :][: min(50, max(4, mutation.tried))]


def fresh_processes(jobs: int) -> ProcessPoolExecutor:
    """Return a pool that runs each task in a new process, as `first_seen` requires."""
    context = multiprocessing.get_context("spawn")
    return ProcessPoolExecutor(jobs, context, gc.set_threshold, (50_000,), max_tasks_per_child=1)


def main() -> int:
    """Search for seeds, and return 0 if every mutation is detected."""
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.mutations", description=__doc__)
    parser.add_argument("file", type=Path)
    parser.add_argument("--seeds", type=int, default=2000, help="maximum seeds per mutation (default: 2000)")
    parser.add_argument("--jobs", type=int, default=2, help="number of parallel processes (default: 2)")
    parser.add_argument("--only", default="", metavar="WORDS", help="select mutations whose name or file has this text")
    parser.add_argument("--histories", action="store_true", help="search the seeds with concurrent CIB clients")
    parser.add_argument("--combined", action="store_true", help="search the combined seeds")
    options = parser.parse_args()
    mutations, chance = read(options.file), random.Random(0)
    family = COMBINED if options.combined else LINEARIZABILITY_SEEDS if options.histories else None
    seeds = [family[each] if family else chance.randrange(SEEDS) for each in range(options.seeds)]
    chosen = {name: each for name, each in mutations.items() if options.only in f"{name} {each.file}" and not each.why}
    with fresh_processes(options.jobs) as pool:
        # Start with small batches for all mutations. The batch size is limited so that an interruption loses little
        # work.
        while left := {name: each for name, each in chosen.items() if each.seed is None and each.tried < len(seeds)}:
            turns = {name: _next_seeds(each, seeds) for name, each in left.items()}
            running = {pool.submit(first_seen, left[name], turn): name for name, turn in turns.items()}
            for done in as_completed(running):
                name, seen = running[done], done.result()
                if seen is None:
                    left[name].tried += len(turns[name])
                else:
                    left[name].seed, left[name].tried = seen[0], 0
                    sys.stdout.write(f"{name}: seed {seen[0]}: {seen[1]}\n")
                    sys.stdout.flush()
                _write(options.file, mutations)
    unseen = {name: each for name, each in chosen.items() if each.seed is None}
    sys.stdout.write("".join(f"not detected in {each.tried} seeds: {name}\n" for name, each in unseen.items()))
    return 1 if unseen else 0


if __name__ == "__main__":
    sys.exit(main())
