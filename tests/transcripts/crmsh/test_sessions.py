"""Replays the shell sessions in this folder. Each file has commands, a separator line and the expected output.

A session starts from the two-node CIB of the unit tests. Lines on standard error are prefixed with `! `. Set
REWRITE_TRANSCRIPTS=1 to regenerate the transcripts, and review the diff before committing it.
"""

from __future__ import annotations

import io
import os
import re
from pathlib import Path

import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL
from manage.cib_backend import FileBackend
from tests.unit.crmsh.samples import TWO_NODES

FOLDER = Path(__file__).parent
LINE = "----\n"


def transcript(path: Path, commands: list[str]) -> str:
    """What the commands print, each with its command above."""
    out = io.StringIO()
    session = ShellSession(FileBackend(str(path)), display="plain", out_stream=out, err_stream=Marked(out))
    session.path = [LEVEL]
    for command in commands:
        out.write(f"> {command}\n")
        run_line(session, command)
    leave_all(session)
    return re.sub(r"for at least [\d dh]+ now", "for … now", out.getvalue().replace(str(path.parent), "@DIR@"))


class Marked(io.StringIO):
    """A stream that writes its lines, marked, into another one."""

    def __init__(self, target: io.StringIO) -> None:
        super().__init__()
        self._target = target

    def write(self, text: str) -> int:
        """Mark each line."""
        self._target.write("".join(f"! {line}\n" for line in text.splitlines()))
        return len(text)


@pytest.mark.parametrize("name", sorted(path.name for path in FOLDER.glob("*.txt")))
def test_session_output_matches_its_transcript(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    source = FOLDER / name
    head, _, expected = source.read_text().partition(LINE)
    commands = [line for line in head.splitlines() if line and not line.startswith("#")]
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    got = transcript(path, commands)
    if os.environ.get("REWRITE_TRANSCRIPTS"):
        source.write_text(head + LINE + got)
        return
    assert got == expected
