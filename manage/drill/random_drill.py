"""Runs the simulator process for `crm cluster drill --random` and aggregates its findings."""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections import Counter
from collections.abc import Generator
from contextlib import suppress

import msgspec
from msgspec import Struct

from ipc import entry_points, exit_codes
from ipc.module_command import module_command
from ipc.tool_error import Failure
from manage.drill.forecast_inputs import Evidence
from manage.drill.quorum import TWO_NODES
from manage.drill.random_messages import KINDS, Answer, Finding, Model, Played, Request, Unplayable

PROGRAM = entry_points.RANDOM_DRILL
SEEDS = 1_000_000
"""The exclusive upper bound for the randomly chosen first seed."""


class FindingGroup(Struct):
    """A group of findings with the same kind and cause."""

    finding: Finding
    """The simplest example, which has the fewest faults and then the fewest events."""
    seed: int
    """The seed that reproduces the example."""
    seeds: int
    """The number of seeds that produced such a finding."""
    subjects: list[str]


class Tally(Struct):
    """The aggregated results of all simulation runs so far. Each run has its own random seed."""

    first_seed: int
    played: tuple[str, ...] = ()
    left_out: tuple[str, ...] = ()
    seeds: int = 0
    lasted_ms: int = 0
    faults: Counter[str] = msgspec.field(default_factory=Counter)
    absent: dict[str, str] = {}
    """For each service that failed to start in every seed, the reason."""
    found: list[FindingGroup] = []
    """The groups of findings, worst first."""

    def add(self, answer: Model | Played) -> None:
        """Add one message from the simulator to the results."""
        if isinstance(answer, Model):
            self.played, self.left_out = answer.played, answer.left_out
            return
        self.absent = {name: why for name, why in answer.absent.items() if name in self.absent or not self.seeds}
        self.seeds += 1
        self.lasted_ms += answer.lasted_ms
        self.faults.update(answer.faults)
        known = {(each.finding.kind, each.finding.cause): each for each in self.found}
        for finding in answer.findings:
            alike = known.setdefault((finding.kind, finding.cause), FindingGroup(finding, answer.seed, 0, []))
            if _length(finding) < _length(alike.finding):
                alike.finding, alike.seed = finding, answer.seed
            if finding.subject not in alike.subjects:
                alike.subjects.append(finding.subject)
        for key in {(each.kind, each.cause) for each in answer.findings}:
            known[key].seeds += 1
        self.found = sorted(known.values(), key=lambda each: (KINDS.index(each.finding.kind), each.finding.cause))


def _length(finding: Finding) -> tuple[int, int]:
    """Return a sort key for choosing the simplest simulation run that shows a problem.

    Runs with fewer injected faults come first. A run with no injected fault is a poor example, so it is ranked as if it
    had many.
    """
    return sum(each.is_fault for each in finding.chain) or len(KINDS), len(finding.chain)


def fencing_times(evidence: Evidence) -> dict[str, int]:
    """Return the duration of each node's last fencing by a device, in milliseconds.

    The result is empty for a pair, whose durations include the wait for the lease. Its CIB has measured times instead.
    """
    if evidence.messaging is not None and evidence.messaging.quorum.expected == TWO_NODES:
        return {}
    done = (each for each in reversed(evidence.fencings) if each.has_fenced and each.device)
    return {each.target: (each.when - each.asked) * 1000 for each in done if 0 < each.asked <= each.when}


def run_simulator(request: Request) -> Generator[Model | Played]:
    """Start the simulator and yield its messages. Closing the generator kills the process. Raises Failure."""
    command, environment = module_command(PROGRAM)
    decoder = msgspec.json.Decoder(Answer)
    with (
        tempfile.TemporaryFile() as complaints,
        # Use a new session, so that Ctrl-C reaches only this process, which then prints the summary.
        subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=complaints, env=os.environ | environment,
            start_new_session=True,
        ) as process,
    ):  # fmt: skip
        assert process.stdin is not None
        assert process.stdout is not None
        try:
            with suppress(BrokenPipeError), process.stdin:
                process.stdin.write(msgspec.json.encode(request))
            for line in process.stdout:
                answer = decoder.decode(line) if line.endswith(b"\n") else None
                if isinstance(answer, Unplayable):
                    raise Failure(exit_codes.CONFIG, answer.text)
                if answer is not None:
                    yield answer
            code = process.wait()
        finally:
            process.kill()
        if code:
            complaints.seek(0)
            said = complaints.read().decode(errors="replace").strip().rpartition("\n")[2]
            how = f"was killed by signal {-code}" if code < 0 else f"failed: {said}"
            raise Failure(exit_codes.SOFTWARE, f"the simulator {how}")
