"""Programs of the machine that the shell uses: a person's editor and pager, and Graphviz."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
from contextlib import suppress

from crmsh.shell.tidy_end import end_held_back
from ipc import exit_codes
from manage.ground.failure import Failure
from manage.ground.whole_files import write_whole

EDITOR_END_S = 1.0
"""How long an editor may take to end when the shell has to."""
TEXT = "dot"
"""The form of a graph that Graphviz reads."""


def edit_file(path: str, preferred: str) -> None:
    """Let a person change a file, in the preferred editor if there is one. Raises Failure where it cannot be run."""
    program = preferred or os.environ.get("EDITOR") or os.environ.get("VISUAL") or "vi"
    editor: subprocess.Popen[bytes] | None = None
    try:
        with end_held_back():
            editor = subprocess.Popen([*shlex.split(program), path])
        editor.wait()
    except (OSError, ValueError) as error:
        text = f"the editor '{program}' cannot be run: {error}: 'options editor PROGRAM' names another"
        raise Failure(exit_codes.NOT_INSTALLED, text) from None
    except BaseException:
        if editor is not None:
            # Asked to, it gives the terminal back as it was; what it saves then is still looked at.
            editor.terminate()
            with suppress(subprocess.TimeoutExpired):
                editor.wait(EDITOR_END_S)
            editor.kill()
            editor.wait()
        raise


def page(text: str, preferred: str) -> bool:
    """Show a text by the pager where it is longer than the screen; False: it is to be printed."""
    if not sys.stdin.isatty() or os.environ.get("TERM") in (None, "", "dumb"):
        return False
    if text.count("\n") < shutil.get_terminal_size().lines:
        return False
    program = preferred or os.environ.get("PAGER") or "less"
    try:
        # Colours are shown, and what was shown stays on the screen.
        environment = {"LESS": "FRX", **os.environ}
        done = subprocess.run(shlex.split(program), input=text.encode(), env=environment, check=False)
    except (OSError, ValueError):
        return False
    return done.returncode == 0


def draw(graph: str, name: str, form: str = "") -> None:
    """Write a graph into a file: as text for Graphviz, or drawn by it as svg, png, pdf and what else it knows.

    Without a form the end of the file's name says it. Raises Failure.
    """
    form = form or os.path.splitext(name)[1].removeprefix(".").lower() or TEXT
    if form in (TEXT, "gv"):
        write_whole(name, graph.encode())
        return
    try:
        done = subprocess.run(["dot", f"-T{form}"], input=graph.encode(), capture_output=True, check=False)
    except OSError:
        text = (
            f"drawing {form} needs the program dot: install the package graphviz, "
            f"or leave the text with '{TEXT}' and draw it elsewhere: dot -T{form} FILE"
        )
        raise Failure(exit_codes.NOT_INSTALLED, text) from None
    if done.returncode:
        said = done.stderr.decode(errors="replace").strip().splitlines()
        raise Failure(exit_codes.ERROR, f"Graphviz could not draw {name}", tuple(said))
    write_whole(name, done.stdout)
