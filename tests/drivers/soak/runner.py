"""Runs the rounds of a soak test, and checks after each that the cluster recovered without data loss or split brain."""

from __future__ import annotations

import json
import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Sequence
from itertools import count, pairwise
from pathlib import Path

import msgspec

from crmd.incidents.records import Outage
from ipc.system.waiting import wait_for
from lab.namespaces.lab import boottime
from lab.namespaces.node import LabError
from tests.drivers.soak.client import PATIENCE_S
from tests.drivers.soak.cluster import MARKERS, SERVICE, Site
from tests.drivers.soak.combined import CombinedSite
from tests.drivers.soak.combined_rounds import CombinedRoundRunner
from tests.drivers.soak.report import SoakResult
from tests.drivers.soak.rounds import RoundRunner, draw
from tests.drivers.testbed.fault_loop import Round, RoundResult, run_rounds, save_logs
from tests.drivers.testbed.recovery_checks import POLL_S, NotSettled, RecoveryChecker

REST_S = 180.0
"""The time allowed for recovery. It covers two attempts of a slow fence device and the 60 s failure timeout."""
LOOK_S = 0.1


class Soak:
    """Runs rounds of faults on a cluster and collects their results."""

    def __init__(self, site: Site, seed: int, say: Callable[[str], None]) -> None:
        self._site = site
        self._say = say
        self._judge = RecoveryChecker(site.lab, MARKERS, lambda: None, site.members)
        self._begun = boottime()
        self._compared_until = 0.0
        """The time of the last row that was compared with `crm history`, in seconds since the epoch."""
        self.result = SoakResult(seed=seed, nodes=len(site.lab.nodes), rounds=[], engine=site.lab.engine)

    def run(self, minutes: float) -> None:
        """Run rounds for the given time, or until the cluster fails to recover."""
        try:
            self._await_rest()
            self._site.machines.take_snapshots()
            rounds = map(self._round, count(1))
            for each in run_rounds(self._site.lab, rounds, minutes=minutes, outage_s=self._outage_s):
                self._record(each)
        except (LabError, NotSettled) as error:
            self.result.unrest = str(error)
        self._site.machines.export_state()
        self.result.minutes = (boottime() - self._begun) / 60
        self.result.rows = len(self._site.rows())
        self.result.writes = self._site.writes()
        self.result.twice = self._site.twice()
        if not self.result.unrest:
            self._compare_outages()

    def _compare_outages(self) -> None:
        """Compare the database outages in `crm history` with those that the client observed since the last call."""
        since = self._compared_until
        told = self._site.lab["node1"].run(["crm", "history", "incidents", "--json", SERVICE]).stdout
        rows = [at for at in self._times_of_rows() if at >= since]
        outages = [each for each in outages_in(told, SERVICE) if not 0 < each.back_at / 1000 < since]
        bounded, misjudged = compare(rows, outages)
        self.result.bounded += bounded
        self.result.misjudged += misjudged
        self._compared_until = max(rows, default=since)

    def _times_of_rows(self) -> list[float]:
        """Return the time of each acknowledged row, in seconds since the epoch."""
        ahead = time.time() - boottime()
        return [at + ahead for _, at in self._site.rows()]

    def _outage_s(self, since: float) -> float:
        return outage([at for _, at in self._site.rows()], since)

    def _round(self, number: int) -> Round:
        site, seed = self._site, self.result.seed
        planned = draw(seed, number, site.lab.engine)
        harm = (
            CombinedRoundRunner(site, planned, seed) if isinstance(site, CombinedSite) else RoundRunner(site, planned)
        )
        self._say(f"{number}: {harm}")

        def inject() -> None:
            if any(fault.kind == "restored_snapshot" for fault in planned.faults):
                self._compare_outages()  # The rollback may erase the only record of an earlier outage.
            harm.inject_faults()

        def recover() -> None:
            try:
                self._await_rest()
            finally:
                harm.end()

        return Round(number, str(harm), inject, recover)

    def _record(self, one: RoundResult) -> None:
        if one.failures:
            raise NotSettled(f"{one.failures[0]}, after round {one.number}: {one.cause}")
        self.result.rounds.append(one)
        self.result.lost = self._site.lost_rows()
        for line in (one, *self.result.lost, *self._site.twice()):
            self._say(f"   {line}")

    def _await_rest(self) -> None:
        """Wait until the database accepts writes and every resource runs on one node. Raises `NotSettled`.

        Writes are checked first, because the cluster appears healthy until a monitor detects a crashed database.
        """
        deadline = time.monotonic() + REST_S
        trouble = ""

        def is_at_rest() -> bool:
            nonlocal trouble
            return not (trouble := self._trouble(deadline))

        if not wait_for(is_at_rest, REST_S, POLL_S):
            raise NotSettled(trouble)
        try:
            self._judge.check_logs()
        except NotSettled as error:
            self.result.defects += str(error).splitlines()[1:]

    def _trouble(self, deadline: float) -> str:
        since = boottime()

        def last_write() -> float:
            return rows[-1][1] if (rows := self._site.rows()) else self._begun

        if not wait_for(lambda: last_write() >= since, deadline - time.monotonic(), LOOK_S):
            return f"the database has accepted no write for {boottime() - last_write():.0f} s"
        try:
            self._judge.await_resources(max(LOOK_S, deadline - time.monotonic()))
            return self._site.trouble()
        except LabError as error:
            time.sleep(LOOK_S)  # A delayed fencing operation has just reset a node.
            return str(error)

    def keep_logs(self, directory: Path | None) -> Path:
        """Like `save_logs`, but also save each node's cluster log as NODE.log, and the times of the rows."""
        directory = save_logs(self._site.lab, directory)
        for name in self._site.lab.nodes:
            log = self._judge.log_file(name)
            (directory / f"{name}.log").write_bytes(log.read_bytes() if log.exists() else b"")
        (directory / "rows").write_text("".join(f"{at:.3f}\n" for at in self._times_of_rows()))
        return directory


def outage(acknowledged: list[float], since: float) -> float:
    """Return the longest gap between acknowledged rows that ended after `since`."""
    gaps = [after - before for before, after in pairwise(acknowledged) if after >= since]
    return max(gaps, default=0.0)


# Comparison of the client's outages with the bounds that `crm history` reports. Times are in seconds.


CLIENT_S = PATIENCE_S + 1.0
"""How long the client may still wait on a dead connection after the database has recovered."""
MARGIN_S = 0.5
"""The tolerance for rows that are recorded late, or accepted just after another group member has failed."""
SLOW_S = 10.0
"""An unreported gap shorter than this is attributed to a slow host."""


def outages_in(told: str, service: str) -> list[Outage]:
    """Extract a service's outages from the output of `crm history incidents --json`."""
    found = (outage for incident in json.loads(told)["incidents"] for outage in incident["outages"])
    return [msgspec.convert(each, Outage) for each in found if each["service"] == service]


def compare(rows: Sequence[float], outages: Sequence[Outage]) -> tuple[int, list[str]]:
    """Return the number of outages that agree with the row times in `rows`, and a description of each mismatch."""
    wrong = []
    for outage in outages:
        down, rising = outage.down_at / 1000 + MARGIN_S, outage.rising_at / 1000
        served = rows[bisect_right(rows, down) : bisect_left(rows, rising)] if outage.down_at else ()
        if served:
            wrong.append(f"{len(served)} rows were accepted from {_clock(served[0])}, during a reported outage")
    for before, after in ((one, other) for one, other in pairwise(rows) if other - one > CLIENT_S):
        told = [each for each in outages if each.well_at / 1000 < after and each.back_at / 1000 > before]
        most = sum(each.back_at - each.well_at for each in told) / 1000
        if after - before > (most + CLIENT_S if told else SLOW_S):
            wrong.append(
                f"no row was accepted for {after - before:.1f} s from {_clock(before)}, but at most "
                f"{most:.1f} s of downtime was reported"
            )
    return max(0, len(outages) - len(wrong)), wrong


def _clock(at: float) -> str:
    return time.strftime("%H:%M:%S", time.localtime(at))
