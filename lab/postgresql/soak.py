"""Plans and runs the rounds of the PostgreSQL soak test.

A round injects one fault. It passes if no acknowledged row is lost, no two servers are primaries at the same time, and
all nodes replicate again without a command. At the end, a restore from the archive must have every row.
"""

import random
import shutil
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from lab.namespaces.lab import Lab, boottime
from lab.namespaces.node import CommandFailed, WaitTimeout
from lab.postgresql import administrator, debian, faults
from lab.postgresql.administrator import Administrator
from lab.postgresql.cluster import Database
from lab.postgresql.faults import Faults, NoReaction
from lab.postgresql.machines import Firewall
from lab.testbed.fault_scheduling import GONE

RECOVERY_S = 240.0
KINDS = (*faults.KINDS, *administrator.KINDS)


class Round(NamedTuple):
    """A planned fault. It does not depend on earlier rounds, so any subset of a plan can run alone."""

    number: int
    kind: str
    seed: int


class Outcome(NamedTuple):
    """The result of a round."""

    number: int
    fault: str
    rows: int
    """The number of rows that were acknowledged during the round."""
    gap_s: float
    duration_s: float
    failures: list[str]


def plan(seed: int, count: int, kinds: Sequence[str] = KINDS) -> list[Round]:
    """Return `count` rounds. Each kind of fault occurs once before any kind is repeated."""
    rng = random.Random(seed)
    rounds: list[Round] = []
    while len(rounds) < count:
        for kind in rng.sample(kinds, len(kinds)):
            rounds.append(Round(len(rounds) + 1, kind, rng.getrandbits(32)))
    return rounds[:count]


def run(database: Database, rounds: Sequence[Round]) -> Iterator[Outcome]:
    """Yield the outcome of each round, up to and including the first that fails. Call `debian.adopt` first."""
    lab, clients = database.lab, database.clients
    firewall = Firewall(lab)
    primary = database.wait_until_redundant(RECOVERY_S)
    for each in rounds:
        since, earlier_rows = boottime(), len(clients.commits)
        fault, failures = each.kind, []
        try:
            if each.kind == "manual-upgrade":  # The new database has a new archive.
                failures += _archive_failures(database, primary)
            arguments = database, firewall, primary, random.Random(each.seed)
            if each.kind in faults.KINDS:
                fault = faults.KINDS[each.kind](Faults(*arguments))
            else:
                fault = administrator.KINDS[each.kind](Administrator(*arguments))
            firewall.clear()
            for node in lab.nodes.values():
                node.ensure_on()
            primary = database.wait_until_redundant(RECOVERY_S)
            if each is rounds[-1]:
                failures += _archive_failures(database, primary)
        except (NoReaction, WaitTimeout, CommandFailed) as error:
            failures.append(str(error))
        failures += database.violations()
        rows = len(clients.commits) - earlier_rows
        yield Outcome(each.number, fault, rows, clients.longest_gap_s(since), boottime() - since, failures)
        if failures:
            return


def _archive_failures(database: Database, primary: str) -> list[str]:
    lost = debian.rows_missing_from_archive(database, primary) - database.lost_rows
    return [f"a restore from the archive lacks {len(lost)} rows, starting with {min(lost)}"] if lost else []


def save_logs(lab: Lab, directory: Path) -> None:
    """Copy the logs, the status and the CIB of each node."""
    for name, node in lab.nodes.items():
        shutil.copytree(node.file("/var/log"), directory / name, dirs_exist_ok=True)
        for file, command in (("status.txt", ["crm_mon", "-1rfA"]), ("cib.xml", ["cibadmin", "--query"])):
            with suppress(*GONE):
                (directory / name / file).write_text(node.run(command, timeout=30).stdout)
