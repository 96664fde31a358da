"""Tests for fitting the live status display to the terminal."""

from __future__ import annotations

import os
import pty
import subprocess
import termios

import pytest

from crmsh.tools.crm_mon_live import draw, fitting
from ipc.module_command import module_command


def test_output_that_fits_is_unchanged() -> None:
    assert fitting(["a", "b"], 10, 3) == ["a", "b"]


def test_a_line_that_wraps_takes_several_rows() -> None:
    lines = ["x" * 25, "b", "c"]
    assert fitting(lines, 10, 6) == lines
    assert fitting(lines, 10, 5) == ["x" * 25, "… 2 more lines: crm_mon -1 shows all"]


def test_colour_codes_have_no_width_but_tabs_do() -> None:
    assert fitting(["\x1b[31;1mOFFLINE\x1b[0m", "b"], 7, 3) == ["\x1b[31;1mOFFLINE\x1b[0m", "b"]
    assert fitting(["a\tb", "c"], 8, 3) == ["… 2 more lines: crm_mon -1 shows all"]


@pytest.mark.parametrize(("rows", "columns"), [(0, 0), (0, 10), (3, 0), (1, 1)])
def test_unknown_terminal_size_uses_a_default(rows: int, columns: int) -> None:
    terminal, shown = pty.openpty()
    termios.tcsetwinsize(shown, (rows, columns))
    with os.fdopen(shown, "w") as out:
        draw("first\nsecond", out)
        seen = os.read(terminal, 1000).decode()
    os.close(terminal)
    assert ("second" in seen) == (rows != 1)


def test_resized_terminal_is_redrawn() -> None:
    """In a process of its own: where other threads take signals, too, it may go to them and be lost."""
    program = (
        "import os, signal, threading\nfrom crmsh.tools.crm_mon_live import _on_resize\ntold = threading.Event()\n"
        "with _on_resize(told.set):\n    os.kill(os.getpid(), signal.SIGWINCH)\n    told.wait()\nos._exit(7)\n"
    )
    command, environment = module_command("crmsh")
    done = subprocess.run([*command[:-2], "-c", program], env={**os.environ, **environment}, check=False)
    assert done.returncode == 7
