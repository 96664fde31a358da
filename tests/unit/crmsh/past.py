"""Builds node logs and saved scheduler inputs for the history and report tests."""

from __future__ import annotations

import bz2
import os
from datetime import UTC, datetime
from pathlib import Path

from crmd.daemon.scheduler_input_files import as_input
from ipc.log.record import Note, render
from tests.unit.crmsh.samples import TWO_NODES

BEGAN = datetime(2026, 3, 1, 10, 0, tzinfo=UTC).timestamp()
"""The start of the sample history. All events occur within the following hour."""


class PastNode:
    """One node's log, in the format of `heartbeat` and `crmd`, and its saved scheduler inputs."""

    def __init__(self, log: Path, inputs: Path, name: str) -> None:
        self.log, self.inputs, self.name = log, inputs, name
        log.parent.mkdir(parents=True, exist_ok=True)
        inputs.mkdir(parents=True, exist_ok=True)
        self._kept = 0
        self._lines: list[tuple[float, str]] = []

    def wrote(self, second: float, note: Note, process: str = "crmd") -> None:
        """Log a record `second` seconds after `BEGAN`."""
        time = datetime.fromtimestamp(BEGAN + second, UTC).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]
        self.add(second, f"{time} {self.name} {process}[77] {render(note)}")

    def add(self, second: float, line: str) -> None:
        """Insert a line into the log in time order."""
        self._lines.append((second, line))
        self.log.write_text("".join(f"{line}\n" for _, line in sorted(self._lines)))

    def decided(self, second: float, document: str, *, took: float = 2, number: int = 0, undone: int = 0) -> None:
        """Save the scheduler input of a transition, and log the transition's start and end."""
        path = self.inputs / f"pe-input-{self._kept}.bz2"
        at = BEGAN + second
        path.write_bytes(bz2.compress(as_input(document.encode(), int(at))))
        os.utime(path, (at, at))
        transition = number or self._kept + 1
        self._kept += 1
        fields: dict[str, str | int | bool] = {"transition": transition}
        self.wrote(second, Note("notice", "transition.begins", f"transition {transition}: 2 actions", fields))
        kept = {**fields, "file": path.name}
        self.wrote(second + 0.1, Note("notice", "pengine.input", f"the input of transition {transition} is kept", kept))
        text = f"transition {transition} is over (complete), {undone} actions not done"
        self.wrote(second + took, Note("notice", "transition.over", text, {**fields, "unfinished": undone}))


BETA_IS_BACK = TWO_NODES.replace(
    '<node_state id="beta" uname="beta" in_ccm="false" crmd="offline" join="down" expected="down"/>',
    '<node_state id="beta" uname="beta" in_ccm="true" crmd="online" join="member" expected="member"/>',
)
"""The second node has joined: db, which prefers it, can start there."""
