"""Injects faults into a replicated PostgreSQL database while clients write, and checks every acknowledged row.

After a failed round, the test saves the logs and continues on a new cluster.
"""

import argparse
import sys
import time
from contextlib import closing

from heartbeat.config.cluster_stack import ENGINES
from tests.drivers.postgresql import debian, soak
from tests.drivers.postgresql.cluster import Database, cluster, missing
from tests.drivers.postgresql.soak import KINDS
from tests.drivers.testbed.fault_loop import RoundResult, argument_parser, describe_outages, exit_code, save_logs


def main() -> int:
    """Run the soak test and return its exit code."""
    options = _options()
    return exit_code(missing(), lambda: _run(options))


def _run(options: argparse.Namespace) -> bool:
    shard, shards = options.shard
    planned = soak.plan(options.seed, options.faults, options.kinds)[options.first - 1 :][shard - 1 :: shards]
    _print(f"seed {options.seed}: {len(planned)} faults on {options.nodes} nodes in mode {options.mode}")
    results: list[RoundResult] = []
    rows = 0
    try:
        while len(results) < len(planned):
            with cluster(options.nodes, options.engine) as lab, closing(Database(lab)) as database:
                debian.adopt(database, options.mode)
                earlier_rows = rows
                for each in soak.run(database, planned[len(results) :]):
                    results.append(each)
                    rows = earlier_rows + len(database.clients.commits)
                    verdict = f"FAILED; the nodes' logs are in {save_logs(lab)}" if each.failures else "passed"
                    _print(f"[{len(results)}/{len(planned)}] fault {each.number}: {each.cause} ({each}): {verdict}")
    finally:
        failed = sum(bool(each.failures) for each in results)
        _print(f"{len(results)} faults, {failed} failed; {rows} rows acknowledged; {describe_outages(results)}")
    return not failed


def _print(line: str) -> None:
    sys.stdout.write(f"{time.strftime('%T')} {line}\n")
    sys.stdout.flush()


def _shard(text: str) -> tuple[int, int]:
    shard, _, shards = text.partition("/")
    if not (shard.isdecimal() and shards.isdecimal() and 1 <= int(shard) <= int(shards)):
        raise argparse.ArgumentTypeError(f"invalid value '{text}': expected K/N with K from 1 to N, such as 1/2")
    return int(shard), int(shards)


def _options() -> argparse.Namespace:
    parser = argument_parser("python -m tests.drivers.postgresql", __doc__)
    parser.add_argument("--nodes", type=int, choices=(2, 3), default=2)
    parser.add_argument("--faults", type=int, default=100, metavar="N", help="number of faults of all shards together")
    parser.add_argument("--first", type=int, default=1, metavar="N", help="skip the faults before this one")
    parser.add_argument("--shard", type=_shard, default=(1, 1), metavar="K/N", help="run every Nth fault from the Kth")
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS), help="default: all kinds")
    parser.add_argument("--mode", choices=("sync", "async"), default="sync", help="async is expected to lose rows")
    parser.add_argument("--engine", choices=ENGINES, help="the cluster stack")
    options = parser.parse_args()
    if not 1 <= options.first <= options.faults:
        parser.error(f"--first {options.first}: expected a number from 1 to the value of --faults ({options.faults})")
    return options


if __name__ == "__main__":
    sys.exit(main())
