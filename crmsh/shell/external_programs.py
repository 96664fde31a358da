"""Run the user's editor and pager, and Graphviz."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
from contextlib import suppress

from crmsh.shell.signal_exit import deferred_exit
from ipc import exit_codes
from manage.common.atomic_files import write_atomically
from manage.common.tool_error import Failure

EDITOR_END_S = 1.0
"""How long to wait for the editor to exit when the shell is terminated."""
TEXT = "dot"
"""The name of Graphviz's text format."""


def edit_file(path: str, preferred: str) -> None:
    """Open a file in the user's editor and wait for it to exit. Raise Failure if the editor cannot be started."""
    program = preferred or os.environ.get("EDITOR") or os.environ.get("VISUAL") or "vi"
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
    except (OSError, ValueError):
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
        done = subprocess.run(["dot", f"-T{form}"], input=graph.encode(), capture_output=True, check=False)
    except OSError:
        text = (
            f"rendering {form} requires the program dot: install the package graphviz, or save the graph "
            f"in the format '{TEXT}' and render it elsewhere with: dot -T{form} FILE"
        )
        raise Failure(exit_codes.NOT_INSTALLED, text) from None
    if done.returncode:
        said = done.stderr.decode(errors="replace").strip().splitlines()
        raise Failure(exit_codes.ERROR, f"Graphviz could not draw {name}", tuple(said))
    write_atomically(name, done.stdout)
