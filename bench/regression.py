"""Compares the failover time and the start of 100 resources with those of another installation of Pacekeeper.

usage: python -m bench.regression [--rounds N] DIRECTORY

DIRECTORY holds the other installation's commands, such as .venv/bin in a checkout of a release. The two versions take
turns. Each round measures four failovers as in bench.failover, and one start on three nodes as in bench.many.
"""

import argparse
import sys
from functools import partial
from pathlib import Path
from statistics import median

from bench import failover, many
from bench.pacekeeper_cluster import Ours
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, table
from lab.namespaces.lab import Lab
from lab.namespaces.node import COMMANDS, LabError

FAILOVERS = 4
RESOURCES = 100


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.regression", description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--rounds", type=int, default=6)
    options = parser.parse_args()
    if not (options.directory / "heartbeat").is_file():
        parser.error(f"{options.directory} does not contain the command 'heartbeat'")
    clean_up_on_sigterm()
    print_line(machine())
    versions = (options.directory.absolute(), COMMANDS)
    failovers: tuple[list[int], ...] = ([], [])
    starts: tuple[list[int], ...] = ([], [])
    try:
        for number in range(options.rounds):
            for index in (number % 2, 1 - number % 2):
                make = partial(_cluster, versions[index])
                moves = failover.measure(make, "pacekeeper", FAILOVERS)
                failovers[index].extend(move.address - move.dead for move in moves)
                with Lab.create(["node1", "node2", "node3"]) as lab:
                    many.start_empty(cluster := make(lab))
                    starts[index].append(many.start_time_ms(cluster, RESOURCES))
    except KeyboardInterrupt:
        return 130
    except (LabError, TimeoutError) as error:
        sys.stderr.write(f"regression: {error}\n")
        return 1
    rows: list[tuple[str, ...]] = [("ms", "other version", "this version", "ratio")]
    for title, (other, this) in (("detection to address", failovers), (f"start of {RESOURCES} resources", starts)):
        rows.append((title, cell(other), cell(this), f"{median(this) / median(other):.2f}"))
    print_line("\n" + table(rows))
    return 0


def _cluster(commands: Path, lab: Lab) -> Ours:
    for node in lab.nodes.values():
        node.commands = commands
    return Ours(lab)


if __name__ == "__main__":
    sys.exit(main())
