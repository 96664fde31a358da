"""Runs combined seeds in order, and counts the faults that each version of the code has passed.

usage: python -m tests.drivers.simulator.campaign [--faults N] [--seconds T] [--jobs J] [--file FILE]

An interrupted run continues with the next seed. With --seconds 0 the command only prints the report.
"""

import argparse
import hashlib
import shutil
import sys
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

import msgspec

from ipc.system.programs import run_program
from lab.simulator.scenario import COMBINED
from tests.drivers.simulator.__main__ import run_many
from tests.drivers.simulator.combined import features
from tests.drivers.simulator.coverage import STEPS
from tests.drivers.simulator.runner import SeedResult

ROOT = Path(__file__).parents[3]
FILE = ROOT / "tests/simulation/campaign.json"
GOAL = 100_000
PACKAGES = (
    "cib", "crmd", "heartbeat", "ipc", "lab/simulator", "lrmd", "ocf/postgres", "pengine", "remoted", "stonith",
    "tests/drivers/simulator",
)  # fmt: skip
BATCH = 12
"""The number of seeds per process between two saves of the campaign file."""
COVERED = {
    "hit": "kinds of faults",
    "struck": "states in which a daemon was killed or stopped",
    "step": f"of the {len(STEPS)} steps of the controller's state machine",
    "note": "kinds of log events",
    "lost datagram": "kinds of datagrams lost",
    "lost message": "kinds of messages between controllers lost",
    "request": "",
    "writes": "",
    "bursts": "",
}
"""The prefixes of the saved counters, with their labels in the report."""
_EVENTS = ("takeovers", "fencings", "elections", "views", "reads", "live migrations", "migrations with a remote host")


class Version(msgspec.Struct, forbid_unknown_fields=True):
    """The results for one version of the product and the checks."""

    commit: str
    """The commit at which the version was first run."""
    seeds: int = 0
    faults: int = 0
    """The number of faults that took effect in seeds that passed."""
    broken: list[int] = []
    code: str = ""
    """The `code_digest`, which identifies the version."""


class Campaign(msgspec.Struct, forbid_unknown_fields=True):
    """The content of the campaign's file."""

    versions: list[Version] = []
    covered: dict[str, int] = {}
    """The counters of the last version."""
    retry: list[int] = []
    """Seeds that failed on an earlier version. They run before any new seed."""
    drawn: int = 0
    """The number of seeds of `COMBINED` that have been run."""

    def version(self, code: str, commit: str) -> Version:
        """Return the results for this code. The counts start again if the last run had other code."""
        if not self.versions or self.versions[-1].code != code:
            self.retry += (seed for last in self.versions[-1:] for seed in last.broken if seed in COMBINED)
            self.versions.append(Version(commit, code=code))
            self.covered = {}
        return self.versions[-1]

    def next_seeds(self, count: int) -> list[int]:
        """Return the seeds to run next."""
        return [*self.retry, *COMBINED[self.drawn :][:count]][:count]

    def add(self, results: Iterable[SeedResult]) -> None:
        """Count the results of the next seeds for the last version."""
        version, covered = self.versions[-1], Counter(self.covered)
        for result in results:
            version.seeds += 1
            if result.seed in self.retry:
                self.retry.remove(result.seed)
            else:
                self.drawn += 1
            if result.broken:
                version.broken.append(result.seed)
                continue
            hits = result.reached["hits"]
            version.faults += hits
            kept = (name for name in result.reached if name in _EVENTS or name.startswith(_BEGINNINGS))
            covered.update({name: result.reached[name] for name in kept})
            covered.update({f"pair {pair}": hits for pair in features.pairs(features.draw(result.seed))})
        self.covered = dict(sorted((+covered).items()))


_BEGINNINGS = tuple(f"{each} " for each in COVERED)


def main() -> int:
    """Run the campaign, and return 1 if a seed has failed on this version."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.drivers.simulator.campaign", description=__doc__.splitlines()[0]
    )
    parser.add_argument(
        "--faults", type=int, default=GOAL, help=f"number of faults that this version must pass (default: {GOAL})"
    )
    parser.add_argument("--seconds", type=float, default=float("inf"), help="start no new seed after this many seconds")
    parser.add_argument("--jobs", type=int, default=2, help="number of parallel processes (default: 2)")
    parser.add_argument(
        "--file",
        type=Path,
        default=FILE,
        help=f"file that stores the campaign's progress (default: {FILE.relative_to(ROOT)})",
    )
    options = parser.parse_args()
    try:
        campaign = read(options.file)
    except (OSError, msgspec.DecodeError) as error:
        parser.error(f"{options.file}: {error}")
    broken = options.seconds > 0 and _run(campaign, options)
    sys.stdout.write(summary(campaign))
    return int(broken)


def _run(campaign: Campaign, options: argparse.Namespace) -> bool:
    """Run seeds until the goal or the time is reached, and return whether any seed has failed on this version."""
    version, deadline = campaign.version(code_digest(ROOT), _commit()), time.monotonic() + options.seconds
    while (campaign.retry or version.faults < options.faults) and (left := deadline - time.monotonic()) > 0:
        results = run_many(campaign.next_seeds(BATCH * options.jobs), options.jobs, left)
        if code_digest(ROOT) != version.code:
            sys.exit("The code changed during the run, so the last seeds were not counted. Use a separate checkout.")
        campaign.add(results)
        write(options.file, campaign)
    return bool(version.broken)


def code_digest(root: Path) -> str:
    """Return a digest of the Python files in the packages that the simulator runs."""
    digest = hashlib.blake2b(digest_size=6)
    for path in sorted(path for package in PACKAGES for path in (root / package).rglob("*.py")):
        digest.update(b"%s\0%s\0" % (bytes(path.relative_to(root)), path.read_bytes()))
    return digest.hexdigest()


def read(path: Path) -> Campaign:
    """Read the campaign file, or return an empty campaign if it does not exist."""
    return msgspec.json.decode(path.read_bytes(), type=Campaign) if path.exists() else Campaign()


def write(path: Path, campaign: Campaign) -> None:
    """Replace the campaign file atomically."""
    begun = path.with_suffix(".begun")
    begun.write_bytes(msgspec.json.format(msgspec.json.encode(campaign), indent=1) + b"\n")
    begun.replace(path)


def summary(campaign: Campaign) -> str:
    """Return the report: the counts of each version, and the coverage of the last one."""
    lines = [
        f"version {each.code or 'unknown'} (commit {each.commit or 'unknown'}): {each.seeds} seeds, "
        f"{each.faults} faults, broken: {' '.join(map(str, each.broken)) or 'none'}"
        for each in campaign.versions
    ]
    lines.append(f"this checkout is version {code_digest(ROOT)}; the last version above reached:")
    for begin, words in COVERED.items():
        names = [name for name in campaign.covered if name.startswith(f"{begin} ")]
        lines += [f"  {len(names)} {words}"] if words else [f"  {campaign.covered[name]} {name}" for name in names]
    lines += [f"  {campaign.covered.get(name, 0)} {name}" for name in _EVENTS]
    lines += [f"never taken: {step}" for step in STEPS if f"step {step}" not in campaign.covered]
    faults = {pair: campaign.covered.get(f"pair {pair}", 0) for pair in features.ALL_PAIRS}
    lines.append(f"{sum(map(bool, faults.values()))} of {len(faults)} pairs of features, with their faults:")
    lines += [f"  {pair:42}{count or 'not reached'}" for pair, count in faults.items()]
    return "\n".join(lines) + "\n"


def _commit() -> str:
    if shutil.which("git") is None:
        return ""
    command = ["git", "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*"]
    return run_program(command, cwd=ROOT, check=False).output.strip()


if __name__ == "__main__":
    sys.exit(main())
