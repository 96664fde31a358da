"""Would the simulator see it? Runs seeds on cores of which one line is wrong.

usage: python -m lab.simulator.mutations FILE [--seeds N] [--jobs J] [--only WORDS]

FILE has the mutations, and gets what was found: a run can be interrupted, and goes on where the last one ended.
"""

import argparse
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

from ipc.on_demand import on_demand
from lab.mutation import mutate_on_import
from lab.simulator.scenario import COMBINED, OF_HISTORIES, ON_COROSYNC, SEEDS

if TYPE_CHECKING:
    from lab.simulator import runner
else:
    runner = on_demand("lab.simulator.runner")  # with the cores, which must not be there before they are changed


class Mutation(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True):
    """A text that stands once in a file, and what takes its place."""

    file: str
    right: str
    wrong: str
    also: tuple[tuple[str, str, str], ...] = ()
    """File, right and wrong text of further changes, where guards in several files prevent the same harm."""
    seed: int | None = None
    """One in which it is seen."""
    tried: int = 0
    """Until there is one: in how many it was not."""
    why: str = ""
    """Why no seed can show it, such as a first guard behind which this one stands. None is looked for then."""

    @property
    def changes(self) -> tuple[tuple[str, str, str], ...]:
        """File, right text and wrong text of every change."""
        return ((self.file, self.right, self.wrong), *self.also)


def read(path: Path) -> dict[str, Mutation]:
    """The mutations by what is wrong with them."""
    return msgspec.convert(tomllib.loads(path.read_text()), dict[str, Mutation])


def _write(path: Path, mutations: dict[str, Mutation]) -> None:
    parts = ["".join(line for line in path.read_text().splitlines(keepends=True) if line.startswith("#"))]
    for name, mutation in mutations.items():
        fields = msgspec.to_builtins(mutation).items()
        parts.append(f"[{json.dumps(name)}]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in fields))
    path.write_text("\n".join(parts))


def first_seen(mutation: Mutation, seeds: Iterable[int]) -> tuple[int, str] | None:
    """In a process that has loaded no core: the first of the seeds that fails with the mutation, and how."""
    for change in mutation.changes:
        mutate_on_import(*change)
    for seed in seeds:
        if broken := runner.run_seed(seed).broken:
            return seed, broken
    return None


def _next_seeds(mutation: Mutation, usual: Sequence[int]) -> Sequence[int]:
    """The second engine runs in seeds of its own."""
    seeds = ON_COROSYNC[: len(usual)] if mutation.file.startswith("heartbeat/corosync/") else usual
    return seeds[mutation.tried :][: min(50, max(4, mutation.tried))]


def fresh_processes(jobs: int) -> ProcessPoolExecutor:
    """For `first_seen`."""
    return ProcessPoolExecutor(jobs, multiprocessing.get_context("spawn"), max_tasks_per_child=1)


def main() -> int:
    """0 when each mutation has been seen."""
    parser = argparse.ArgumentParser(prog="python -m lab.simulator.mutations", description=__doc__)
    parser.add_argument("file", type=Path)
    parser.add_argument("--seeds", type=int, default=2000, help="for each mutation at most (default 2000)")
    parser.add_argument("--jobs", type=int, default=2, help="processes (default 2)")
    parser.add_argument("--only", default="", metavar="WORDS", help="those that have these words in name or file")
    parser.add_argument("--histories", action="store_true", help="look in seeds of clients that write and read")
    parser.add_argument("--combined", action="store_true", help="look in the seeds of the campaign")
    options = parser.parse_args()
    mutations, chance = read(options.file), random.Random(0)
    family = COMBINED if options.combined else OF_HISTORIES if options.histories else None
    seeds = [family[each] if family else chance.randrange(SEEDS) for each in range(options.seeds)]
    chosen = {name: each for name, each in mutations.items() if options.only in f"{name} {each.file}" and not each.why}
    with fresh_processes(options.jobs) as pool:
        # Few seeds for all before many for the stubborn ones, and never so many that much is lost by an interruption.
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
    sys.stdout.write("".join(f"not seen in {each.tried} seeds: {name}\n" for name, each in unseen.items()))
    return 1 if unseen else 0


if __name__ == "__main__":
    sys.exit(main())
