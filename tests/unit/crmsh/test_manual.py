"""The manual pages say what the help says."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from crmsh.shell.manual import write_pages
from host.commands import TOOLS


def test_every_command_of_the_package_has_a_page(tmp_path: Path) -> None:
    write_pages(tmp_path)
    assert {path.name for path in (tmp_path / "man8").iterdir()} == {f"{name}.8" for name in (*TOOLS, "crm")}


@pytest.mark.skipif(shutil.which("man") is None, reason="man is not installed")
def test_a_page_can_be_read_with_man(tmp_path: Path) -> None:
    write_pages(tmp_path)
    environ = {"PATH": "/usr/bin:/bin", "MANWIDTH": "120", "LC_ALL": "C.UTF-8", "MANROFFOPT": "-c"}
    shown = subprocess.run(
        ["man", "-l", "--warnings", str(tmp_path / "man8" / "crm.8")],
        capture_output=True, text=True, check=True, env=environ,
    )  # fmt: skip
    assert shown.stderr == ""
    assert "Usage: move RSC [NODE] [LIFETIME] [force] [--keep]" in shown.stdout
    assert "Example: crm resource move vip n2" in shown.stdout
