"""Storms, one seed after the other, toward a million faults; summed up over all versions in one small file.

usage: python -m lab.simulator.campaign [--faults N] [--seconds T] [--jobs J] [--file FILE]

It may be ended at any time, and goes on with the next seed: none counts twice. With --seconds 0 it only tells the sums.
"""

import argparse
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

import msgspec

from lab.simulator.__main__ import run_many
from lab.simulator.coverage import STEPS
from lab.simulator.runner import SeedResult
from lab.simulator.scenario import OF_STORMS

ROOT = Path(__file__).parents[2]
FILE = ROOT / "tests/simulation/campaign.json"
GOAL = 1_000_000
BATCH = 16
"""Seeds for each process between two writes of the sums, at which the processes wait for each other."""
COVERED = {
    "hit": "kinds of faults",
    "struck": "states in which a daemon was killed or stopped",
    "step": f"of the {len(STEPS)} steps of the controller's state machine",
    "note": "kinds of notes of the cores",
    "lost datagram": "kinds of datagrams lost",
    "lost message": "kinds of messages between controllers lost",
    "writes": "",
    "bursts": "",
}
"""How the counters begin that are kept, and what the sums call them."""
_EVENTS = ("takeovers", "fencings", "elections", "views", "reads")


class Version(msgspec.Struct, forbid_unknown_fields=True):
    """What was run on one commit."""

    commit: str
    seeds: int = 0
    faults: int = 0
    """Those that hit something, in seeds that held all promises."""
    broken: list[int] = []


class Campaign(msgspec.Struct, forbid_unknown_fields=True):
    """The file."""

    versions: list[Version] = []
    covered: dict[str, int] = {}

    @property
    def seeds(self) -> int:
        """So many of `OF_STORMS` are done, from the first on."""
        return sum(each.seeds for each in self.versions)

    @property
    def faults(self) -> int:
        """Of all versions."""
        return sum(each.faults for each in self.versions)

    def add(self, commit: str, results: Iterable[SeedResult]) -> None:
        """Count the next seeds."""
        if not self.versions or self.versions[-1].commit != commit:
            self.versions.append(Version(commit))
        version, covered = self.versions[-1], Counter(self.covered)
        for result in results:
            version.seeds += 1
            if result.broken:
                version.broken.append(result.seed)
                continue
            version.faults += result.reached["hits"]
            kept = (name for name in result.reached if name in _EVENTS or name.startswith(_BEGINNINGS))
            covered.update({name: result.reached[name] for name in kept})
        self.covered = dict(sorted((+covered).items()))


_BEGINNINGS = tuple(f"{each} " for each in COVERED)


def main() -> int:
    """0 unless a seed of this run broke a promise."""
    parser = argparse.ArgumentParser(prog="python -m lab.simulator.campaign", description=__doc__.splitlines()[0])
    parser.add_argument("--faults", type=int, default=GOAL, help=f"until the sum is this (default {GOAL})")
    parser.add_argument("--seconds", type=float, default=float("inf"), help="begin no seed after this time")
    parser.add_argument("--jobs", type=int, default=2, help="processes (default 2)")
    parser.add_argument("--file", type=Path, default=FILE, help=f"the sums (default {FILE.relative_to(ROOT)})")
    options = parser.parse_args()
    try:
        campaign = read(options.file)
    except (OSError, msgspec.DecodeError) as error:
        parser.error(f"{options.file}: {error}")
    commit = _commit() if options.seconds else ""
    if options.seconds and not commit:
        parser.error("the sums are kept by commit: this has to be a checkout in which all *.py are committed")
    deadline, broken = time.monotonic() + options.seconds, False
    while campaign.faults < options.faults and (left := deadline - time.monotonic()) > 0:
        results = run_many(OF_STORMS[campaign.seeds :][: BATCH * options.jobs], options.jobs, left)
        campaign.add(commit, results)
        broken |= any(result.broken for result in results)
        write(options.file, campaign)
    sys.stdout.write(summary(campaign))
    return int(broken)


def read(path: Path) -> Campaign:
    """An empty one where there is no file."""
    return msgspec.json.decode(path.read_bytes(), type=Campaign) if path.exists() else Campaign()


def write(path: Path, campaign: Campaign) -> None:
    """All of it or nothing."""
    begun = path.with_suffix(".begun")
    begun.write_bytes(msgspec.json.format(msgspec.json.encode(campaign), indent=1) + b"\n")
    begun.replace(path)


def summary(campaign: Campaign) -> str:
    """The sums, and what was covered."""
    lines = [
        f"{each.commit}: {each.seeds} seeds, {each.faults} faults, broken: {' '.join(map(str, each.broken)) or 'none'}"
        for each in campaign.versions
    ]
    lines.append(f"in all {campaign.faults} faults of {GOAL}, in {campaign.seeds} seeds")
    for begin, words in COVERED.items():
        names = [name for name in campaign.covered if name.startswith(f"{begin} ")]
        lines += [f"  {len(names)} {words}"] if words else [f"  {campaign.covered[name]} {name}" for name in names]
    lines += [f"  {campaign.covered.get(name, 0)} {name}" for name in _EVENTS]
    lines += [f"never taken: {step}" for step in STEPS if f"step {step}" not in campaign.covered]
    return "\n".join(lines) + "\n"


def _commit() -> str:
    """Empty where the code is not that of a commit."""

    def git(*words: str) -> str:
        return subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()

    return "" if git("status", "--porcelain", "--", "*.py") else git("rev-parse", "--short=8", "HEAD")


if __name__ == "__main__":
    sys.exit(main())
