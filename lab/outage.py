"""Computes a service's downtime from the output of `lab.probe`."""

import subprocess
import threading
from dataclasses import dataclass
from typing import Literal

Kind = Literal["page", "address"]


@dataclass(frozen=True, slots=True)
class Sample:
    """One connection attempt of the probe. Times are in milliseconds of CLOCK_BOOTTIME."""

    sent: int
    ended: int
    kind: str
    ok: bool


@dataclass(frozen=True, slots=True)
class AnswerGap:
    """An outage, from the start of the last successful request to the end of the next successful one."""

    last_good: int
    first_good: int

    @property
    def milliseconds(self) -> int:
        """The downtime that the client observed."""
        return self.first_good - self.last_good


def parse(line: str) -> Sample:
    """Parse one line of the probe's output."""
    sent, ended, kind, ok = line.split()
    return Sample(int(sent), int(ended), kind, ok == "1")


def outage_after(samples: list[Sample], kind: Kind, cause: int) -> AnswerGap | None:
    """Return the longest outage that ended after the time `cause`, or None if there has been none.

    Attempts that were in progress at `cause` are included. The longest outage is used because brief interruptions may
    precede the failover.
    """
    return max(outages_after(samples, kind, cause), key=lambda gap: gap.milliseconds, default=None)


def outages_after(samples: list[Sample], kind: Kind, cause: int) -> list[AnswerGap]:
    """Return all outages that ended after the time `cause`, in order."""
    mine = sorted((sample for sample in samples if sample.kind == kind), key=lambda sample: sample.sent)
    gaps = []
    last_good: int | None = None
    failed_since = False
    for sample in mine:
        if not sample.ok:
            failed_since = failed_since or sample.ended >= cause
            continue
        if failed_since and last_good is not None:
            gaps.append(AnswerGap(last_good, sample.ended))
        failed_since = False
        last_good = sample.sent
    return gaps


class Recording:
    """Reads a running probe in a thread."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        """Take over the probe's process; `close` ends it."""
        self._process = process
        self._samples: list[Sample] = []
        self._thread = threading.Thread(target=self._read, name="probe", daemon=True)
        self._thread.start()

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            self._samples.append(parse(line))

    def samples(self) -> list[Sample]:
        """Return all attempts so far, in order of completion."""
        return list(self._samples)

    def answering(self, kind: Kind, since: int, in_a_row: int = 3) -> bool:
        """Return whether the latest `in_a_row` attempts all began at or after `since` and succeeded."""
        recent = [sample for sample in self._samples if sample.kind == kind and sample.sent >= since][-in_a_row:]
        return len(recent) == in_a_row and all(sample.ok for sample in recent)

    def close(self) -> None:
        """Kill the probe process."""
        self._process.kill()
        self._process.wait(timeout=5)
        self._thread.join(timeout=2)
