"""The loop, report and command line that the chaos test and both soak tests share."""

import argparse
import math
import random
import shutil
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from lab.namespaces.lab import Lab, boottime
from lab.namespaces.node import LabError
from tests.drivers.testbed.fault_scheduling import GONE
from tests.drivers.testbed.recovery_checks import NotSettled


class Round(NamedTuple):
    """A planned round of faults. Its steps raise `NotSettled` or `LabError` if the cluster fails."""

    number: int
    cause: str
    inject: Callable[[], str | None]
    """Injects and ends the faults. It may return a more precise `cause`."""
    recover: Callable[[], None]


class RoundResult(msgspec.Struct, frozen=True, omit_defaults=True):
    """The result of one round of faults. Times are in seconds."""

    number: int
    cause: str
    outage_s: float
    """The longest time without an acknowledged row."""
    rest_s: float
    """The time from the end of the faults until the cluster was idle."""
    fencings: int
    failures: tuple[str, ...] = ()

    def __str__(self) -> str:
        end = "FAILED" if self.failures else "recovered"
        summary = f"{self.outage_s:.1f} s of downtime, {end} after {self.rest_s:.1f} s, {self.fencings} fencings"
        return "; ".join([summary, *self.failures])


def run_rounds(
    lab: Lab,
    rounds: Iterable[Round],
    *,
    minutes: float = math.inf,
    outage_s: Callable[[float], float] = lambda since: 0.0,
    violations: Callable[[], list[str]] = list,
) -> Iterator[RoundResult]:
    """Yield the result of each round, until a round fails or the time is over.

    `outage_s` measures the clients' downtime since a `boottime`. `violations` is called after failed rounds too.
    """
    end, remaining = boottime() + minutes * 60, iter(rounds)
    while boottime() < end and (each := next(remaining, None)):
        begun = healed = boottime()
        cause, fencings, failures = each.cause, len(lab.fencings), []
        try:
            cause = each.inject() or cause
            healed = boottime()
            each.recover()
        except (LabError, NotSettled) as error:
            failures.append(str(error))
        failures += violations()
        rest_s = boottime() - healed
        yield RoundResult(each.number, cause, outage_s(begun), rest_s, len(lab.fencings) - fencings, tuple(failures))
        if failures:
            return


def worst_round(results: Sequence[RoundResult]) -> RoundResult | None:
    """Return the round with the longest outage."""
    return max(results, key=lambda each: each.outage_s, default=None)


def describe_outages(results: Sequence[RoundResult]) -> str:
    """Return a line with the median and the longest outage."""
    if (worst := worst_round(results)) is None:
        return "no round has finished"
    median = statistics.median_high(each.outage_s for each in results)
    return f"outages: median {median:.1f} s, worst {worst.outage_s:.1f} s in round {worst.number}: {worst.cause}"


def save_logs(lab: Lab, directory: Path | None = None) -> Path:
    """Copy each node's logs, incidents, scheduler inputs, status and CIB to a directory, by default a new one."""
    directory = directory or Path(tempfile.mkdtemp(prefix="pacekeeper-soak-"))
    for name, node in lab.nodes.items():
        (directory / name).mkdir(parents=True, exist_ok=True)
        state = {f"{name}.{kind}": f"/var/lib/pacekeeper/{kind}" for kind in ("incidents", "pengine")}
        for target, source in {name: "/var/log", **state}.items():
            with suppress(FileNotFoundError, shutil.Error):  # A running node creates and deletes files.
                shutil.copytree(node.file(source), directory / target, dirs_exist_ok=True)
        for file, command in (("status.txt", ["crm_mon", "-1rfA"]), ("cib.xml", ["cibadmin", "--query"])):
            with suppress(*GONE):
                (directory / name / file).write_text(node.run(command, timeout=30).stdout)
    shutil.copy(lab.journal, directory)
    return directory


def argument_parser(program: str, description: str | None) -> argparse.ArgumentParser:
    """Return a parser with the option `--seed`."""
    parser = argparse.ArgumentParser(prog=program, description=description)
    about = "repeat the faults of an earlier run (default: a random seed)"
    parser.add_argument("--seed", type=int, default=random.randrange(1, 1_000_000), help=about)
    return parser


def exit_code(missing: str, passes: Callable[[], bool]) -> int:
    """Run a soak test. Return 0 if it passed, 1 if it failed, 3 if a prerequisite is `missing`, 130 if interrupted."""
    if missing:
        sys.stderr.write(f"soak: cannot run on this machine: {missing}\n")
        return 3
    try:
        return 0 if passes() else 1
    except KeyboardInterrupt:
        sys.stderr.write("interrupted\n")
        return 130
    except LabError as error:
        sys.stderr.write("\n".join([f"soak: {error}", *getattr(error, "__notes__", ()), ""]))
        return 1
