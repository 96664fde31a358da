"""Tests for bash completion."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

import crmsh
from tests.unit.crmsh.samples import TWO_NODES

SCRIPT = Path(crmsh.__file__).parent / "shell_completion/crm"


@pytest.mark.parametrize(
    ("line", "words", "offered"),
    [
        ("crm resource st", ["crm", "resource", "st"], ["start", "status", "stop"]),
        ("crm resource stop v", ["crm", "resource", "stop", "v"], ["vip"]),
        # bash takes the word apart at = and :
        ("crm configure property stonith-enabled=t", ["crm", "configure", "property", "stonith-enabled", "=", "t"],
         ["true"]),
        ("crm configure order o Mandatory: db:", ["crm", "configure", "order", "o", "Mandatory", ":", "db", ":"],
         ["demote", "promote", "start", "stop"]),
    ],
)  # fmt: skip
def test_bash_offers_the_completions_from_crm(tmp_path: Path, line: str, words: list[str], offered: list[str]) -> None:
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    (tmp_path / "crm").write_text(f'#!/bin/sh\nexec {sys.executable} -m crmsh.shell.crm "$@"\n')
    (tmp_path / "crm").chmod(0o755)
    quoted = " ".join(f"'{word}'" for word in words)
    script = f"""
. {SCRIPT}
COMP_WORDS=({quoted}); COMP_CWORD={len(words) - 1}; COMP_LINE='{line}'; COMP_POINT={len(line)}
_crm; printf '%s\\n' "${{COMPREPLY[@]}}"
"""
    environment = {**os.environ, "CIB_file": str(tmp_path / "cib.xml"), "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", "-c", script], env=environment, capture_output=True, text=True, check=True)
    assert done.stdout.split() == offered
