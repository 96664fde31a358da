"""Run the user's editor and pager, and Graphviz."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from contextlib import suppress

from crmsh.shell.signal_exit import deferred_exit
from ipc import exit_codes
from ipc.system.programs import ProgramNotFound, run_program
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically

EDITOR_END_S = 1.0
"""How long to wait for the editor to exit when the shell is terminated."""
_ACCESS_TIME_STEP_S = 8
"""Linux updates a terminal's access time only if it is at least this old."""
_SCRIPTED_EDITOR = re.compile(r"""\s['"]?(\+.*\b(wq|x|exit|q)a?\b|-(c|-cmd)\s.*\b(wq|x|exit|q)a?\b|-[sS]\s)""")
"""The options that script vi. It may read the terminal's replies to its queries although nobody types."""
TEXT = "dot"
"""The name of Graphviz's text format."""


def edit_file(path: str, preferred: str) -> bool:
    """Open a file in the user's editor, and return whether a person typed in it. Raises Failure.

    A script can set EDITOR to a program such as `sed -i` and still run on a terminal. Only a person's editor reads
    from that terminal, which updates its access time.
    """
    program = preferred or os.environ.get("EDITOR") or os.environ.get("VISUAL") or "vi"
    if not os.isatty(0) or _SCRIPTED_EDITOR.search(program):
        _run_editor(program, path)
        return False
    with suppress(OSError):  # Only the owner and root can set the time.
        os.utime(0, (time.time() - _ACCESS_TIME_STEP_S, os.fstat(0).st_mtime))
    before = os.fstat(0).st_atime
    _run_editor(program, path)
    return os.fstat(0).st_atime != before


def _run_editor(program: str, path: str) -> None:
    editor: subprocess.Popen[bytes] | None = None
    try:
        with deferred_exit():
            editor = subprocess.Popen([*shlex.split(program), path])
        editor.wait()
    except (OSError, ValueError) as error:
        text = f"the editor '{program}' cannot be run: {error}: choose another with 'crm options editor PROGRAM'"
        raise Failure(exit_codes.NOT_INSTALLED, text) from None
    except BaseException:
        if editor is not None:
            # SIGTERM lets the editor restore the terminal. Anything it saves is still recovered.
            editor.terminate()
            with suppress(subprocess.TimeoutExpired):
                editor.wait(EDITOR_END_S)
            editor.kill()
            editor.wait()
        raise


def page(text: str, preferred: str) -> bool:
    """Show text in the pager if it is longer than the screen. Return False if the caller must print it."""
    if not sys.stdin.isatty() or os.environ.get("TERM") in (None, "", "dumb"):
        return False
    if text.count("\n") < shutil.get_terminal_size().lines:
        return False
    program = preferred or os.environ.get("PAGER") or "less"
    try:
        # Make less show colours and leave its output on the screen.
        environment = {"LESS": "FRX", **os.environ}
        done = subprocess.run(shlex.split(program), input=text.encode(), env=environment, check=False)
    except OSError, ValueError:
        return False
    return done.returncode == 0


def run_filter(program: str, source: int) -> None:
    """Run the user's shell command with the file descriptor `source` as its input. Raises OSError."""
    subprocess.run(program, shell=True, stdin=source, check=False)


def draw(graph: str, name: str, form: str = "") -> None:
    """Write a graph to a file, as DOT text or rendered by Graphviz.

    The format defaults to the file extension. Raise Failure on error.
    """
    form = form or os.path.splitext(name)[1].removeprefix(".").lower() or TEXT
    if form in (TEXT, "gv"):
        write_atomically(name, graph.encode())
        return
    try:
        done = run_program(["dot", f"-T{form}"], stdin=graph.encode())
    except ProgramNotFound:
        text = (
            f"rendering {form} requires the program dot: install the package graphviz, or save the graph "
            f"in the format '{TEXT}' and render it elsewhere with: dot -T{form} FILE"
        )
        raise Failure(exit_codes.NOT_INSTALLED, text) from None
    write_atomically(name, done.raw_output)
