"""Tests for the prompt on a pseudo-terminal: completion, error marks, continuation lines, history, Ctrl-C and
Ctrl-D.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from pathlib import Path

import pexpect
import pytest

from tests import terminal as emulator
from tests.unit.crmsh.samples import TWO_NODES

ROOT = str(Path(__file__).parents[4])
PROGRAM = f"import sys; sys.path.insert(0, {ROOT!r}); from crmsh.shell.crm import main; sys.exit(main())"

pytestmark = pytest.mark.slow


class Terminal(emulator.Terminal):
    """The shell on a CIB file."""

    def __init__(self, directory: Path, term: str = "xterm", columns: int = 90, **variables: str) -> None:
        self.cib = directory / "cib.xml"
        self.cib.write_text(TWO_NODES)
        environment = {
            "CIB_file": str(self.cib),
            "HOME": str(directory),
            "TERM": term,
            "LC_ALL": "C.UTF-8",
            "PATH": "/usr/bin:/bin",
            **variables,
        }
        super().__init__([sys.executable, "-c", PROGRAM], environment, columns, 30, directory)


@pytest.fixture
def terminal(tmp_path: Path) -> Iterator[Terminal]:
    terminal = Terminal(tmp_path)
    terminal.wait(lambda text: text.endswith("#"))
    yield terminal
    terminal.child.close(force=True)


def test_session_with_completion_continuation_lines_and_exit_prompt(terminal: Terminal) -> None:
    terminal.type("confi\t", "# configure")
    terminal.type("\r", "configure#")
    # A word that is complete is followed by a blank, so that typing goes on.
    terminal.type("primi\tp IPad\t\\\r", "   >")
    terminal.type("ip=192.0.2.77\r", "configure*#")
    terminal.type("show p\r", "params ip=192.0.2.77")
    terminal.type("quit\r", "(y/n)")
    terminal.child.send("y\r")
    terminal.child.expect(pexpect.EOF)
    assert "192.0.2.77" in terminal.cib.read_text()


def test_quit_prompts_for_pending_changes_after_a_rejected_commit(terminal: Terminal) -> None:
    terminal.type("configure\r", "configure#")
    terminal.type("location l nosuch 5: alpha\r", "configure*#")
    terminal.type("commit\r", "(y/n)")
    terminal.type("n\r", "fix the errors")
    terminal.type("quit\r", "keeps editing")
    terminal.child.send("n\r")
    terminal.child.expect(pexpect.EOF)
    assert "nosuch" not in terminal.cib.read_text()


def test_ctrl_c_at_the_last_question_keeps_the_changes_and_the_session(terminal: Terminal) -> None:
    terminal.type("configure\r", "configure#")
    terminal.type("primitive p Dummy\r", "configure*#")
    terminal.type("\x04", "(y/n)")
    terminal.type("\x03", "interrupted")
    terminal.type("show p\r", "show p\nprimitive p Dummy")
    terminal.child.send("quit\r")
    terminal.wait(lambda text: text.count("(y/n)") == 2)
    terminal.child.send("y\r")
    terminal.child.expect(pexpect.EOF)
    assert 'id="p"' in terminal.cib.read_text()


def test_one_line_configure_command_needs_no_commit_prompt(terminal: Terminal) -> None:
    terminal.type("configure primitive p Dummy\r", "will start p")
    terminal.type("configure show p\r", "show p\nprimitive p Dummy")
    assert "(y/n)" not in terminal.text()
    assert terminal.type("configure primitive q ocf:pacekeeper:Dumy\r", "start q").count("there is no agent") == 1
    terminal.type("configure location l nosuch 5: alpha\r", "(y/n)")
    terminal.type("n\r", "fix the errors")
    terminal.type("quit\r", ")# quit")
    terminal.child.expect(pexpect.EOF)
    assert "nosuch" not in terminal.cib.read_text()


def test_errors_are_shown_while_typing(terminal: Terminal) -> None:
    terminal.type("configure\r", "configure#")
    terminal.type("colocation c db ", "'db' is not allowed here")
    terminal.type("\x03", "configure#")
    terminal.type("order o Mandatory: db \t\t", "site")


def test_ctrl_c_discards_the_line_and_ctrl_d_exits(terminal: Terminal) -> None:
    terminal.type("frobnicate", "frobnicate")
    terminal.child.send("\x03")
    terminal.type("ls\r", "configure")
    terminal.child.send("\x04")
    terminal.child.expect(pexpect.EOF)


def test_earlier_command_is_recalled_from_the_history(terminal: Terminal) -> None:
    terminal.type("resource locate vip\r", "running on: alpha")
    terminal.type("\x1b[A", "# resource locate vip")


def test_a_dumb_terminal_gets_plain_lines(tmp_path: Path) -> None:
    terminal = Terminal(tmp_path, term="dumb", columns=40)
    terminal.wait(lambda text: "#" in text)
    terminal.type("resource locate vip\r", "is running on")
    assert "\x1b" not in terminal.text()
    terminal.child.send("quit\r")
    terminal.child.expect(pexpect.EOF)
    terminal.child.close()


def test_pasted_block_of_300_lines_runs_line_by_line(terminal: Terminal) -> None:
    terminal.type("configure\r", "configure#")
    block = "\r".join(f"primitive pasted{number} Dummy" for number in range(300))
    terminal.type(f"\x1b[200~{block}\x1b[201~", "pasted299")
    terminal.type("\r", "configure*#")
    terminal.type("save pasted.txt\r", "configure*#")
    terminal.type("commit\r", "configure#")
    assert terminal.cib.read_text().count('id="pasted') == 300


def test_invalid_utf8_is_rejected_and_the_session_continues(terminal: Terminal) -> None:
    os.write(terminal.child.child_fd, b"resource locate \xff\xfe\r")
    terminal.wait(lambda text: "does not exist" in text)
    terminal.type("resource locate vip\r", "running on: alpha")


def test_a_window_of_40_columns_shows_all_that_is_typed(tmp_path: Path) -> None:
    terminal = Terminal(tmp_path, columns=40)
    terminal.wait(lambda text: text.endswith("#"))
    terminal.type("configure\r", "configure#")
    line = "primitive longname IPaddr2 params ip=192.0.2.77 op monitor interval=10s"
    terminal.child.send(line)
    terminal.wait(lambda text: line.replace(" ", "") in text.replace("\n", "").replace(" ", ""))
    terminal.resize(100)
    terminal.type("\r", "configure*#")
    terminal.type("show longname\r", "op monitor interval=10s")
    terminal.child.close(force=True)


def test_no_color_is_respected(tmp_path: Path) -> None:
    coloured, plain = Terminal(tmp_path), Terminal(tmp_path, NO_COLOR="1")
    found = []
    for terminal in (coloured, plain):
        terminal.wait(lambda text: text.endswith("#"))
        terminal.type("configure show vip\r", "op monitor")
        cells = [cell for row in terminal.screen.buffer.values() for cell in row.values()]
        found.append(any(cell.fg != "default" for cell in cells))
        terminal.child.close(force=True)
    assert found == [True, False]


def test_prompt_appears_immediately_and_keeps_typed_ahead_input(tmp_path: Path) -> None:
    terminal = Terminal(tmp_path)
    terminal.child.expect("# ")
    terminal.child.send("ls\rresource loc")
    text = terminal.wait(lambda text: text.endswith("# resource loc"))
    assert text.count("# ls\n") == 1
    terminal.child.close(force=True)
