"""Plans and runs the rounds of the PostgreSQL soak test.

A round injects one fault. It passes if no acknowledged row is lost, no two servers are primaries at the same time, and
all nodes replicate again without a command. At the end, a restore from the archive must have every row.
"""

import random
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from tests.drivers.postgresql import administrator, configurations, debian, faults
from tests.drivers.postgresql.administrator import Administrator
from tests.drivers.postgresql.cluster import Database
from tests.drivers.postgresql.configurations import Configurations
from tests.drivers.postgresql.faults import Faults
from tests.drivers.postgresql.machines import Firewall
from tests.drivers.testbed.fault_loop import Round, RoundResult, run_rounds
from tests.drivers.testbed.recovery_checks import NotSettled

RECOVERY_S = 240.0
KINDS = (*faults.KINDS, *administrator.KINDS, *configurations.KINDS)


class PlannedFault(NamedTuple):
    """A planned fault. It does not depend on earlier rounds, so any subset of a plan can run alone."""

    number: int
    kind: str
    seed: int


def plan(seed: int, count: int, kinds: Sequence[str] = KINDS) -> list[PlannedFault]:
    """Return `count` rounds. Each kind of fault occurs once before any kind is repeated."""
    rng = random.Random(seed)
    rounds: list[PlannedFault] = []
    while len(rounds) < count:
        for kind in rng.sample(kinds, len(kinds)):
            rounds.append(PlannedFault(len(rounds) + 1, kind, rng.getrandbits(32)))
    return rounds[:count]


def run(database: Database, planned: Sequence[PlannedFault]) -> Iterator[RoundResult]:
    """Yield the result of each round, up to and including the first that fails. Call `debian.adopt` first."""
    lab, firewall = database.lab, Firewall(database.lab)
    primary = database.wait_until_redundant(RECOVERY_S)

    def inject(fault: PlannedFault) -> str:
        if fault.kind == "manual-upgrade":  # The new database has a new archive.
            _check_archive(database, primary)
        arguments = database, firewall, primary, random.Random(fault.seed)
        if fault.kind in faults.KINDS:
            return faults.KINDS[fault.kind](Faults(*arguments))
        if fault.kind in configurations.KINDS:
            return configurations.KINDS[fault.kind](Configurations(*arguments))
        return administrator.KINDS[fault.kind](Administrator(*arguments))

    def recover(fault: PlannedFault) -> None:
        nonlocal primary
        firewall.clear()
        for node in lab.nodes.values():
            node.ensure_on()
        primary = database.wait_until_redundant(RECOVERY_S)
        if fault is planned[-1]:
            _check_archive(database, primary)

    rounds = (Round(each.number, each.kind, partial(inject, each), partial(recover, each)) for each in planned)
    return run_rounds(lab, rounds, outage_s=database.clients.longest_gap_s, violations=database.violations)


def _check_archive(database: Database, primary: str) -> None:
    if lost := debian.rows_missing_from_archive(database, primary) - database.lost_rows:
        raise NotSettled(f"a restore from the archive lacks {len(lost)} rows, starting with {min(lost)}")
