"""Collect the `--help` text of each installed program, for the man pages and the reference manual."""

from __future__ import annotations

import io
import os
from contextlib import redirect_stdout, suppress
from importlib import import_module

from crmsh.invocation.tool_runner import Tool
from crmsh.warm.alone import overview
from manage.installation.commands import COMMANDS, HOST_COMMANDS

PROGRAMS = tuple(sorted((*COMMANDS, "pacekeeper")))
_ENTRY_POINTS = COMMANDS | {"crm_simulate": "crmsh.tools.crm_simulate:main"}  # the installed entry point never returns
_SUMMARIES = {
    "heartbeat": "start, stop and check the cluster services on this node",
    "pacekeeper-remoted": "run cluster resources on a remote or guest node",
}
"""Summaries of the programs whose help does not start with `NAME - SUMMARY`."""


def program_help(name: str) -> tuple[str, str]:
    """Return the one-line summary and the remaining help text of one of `PROGRAMS`."""
    if name in _SUMMARIES:
        return _SUMMARIES[name], _help_text(_ENTRY_POINTS[name]).strip()
    if name == "pacekeeper":
        # The console is omitted because its dependencies are optional.
        parts = [_help_text(place) for command, place in HOST_COMMANDS.items() if command != "console"]
        text = "\n".join([overview(), *parts])
    else:
        text = _help_text(_ENTRY_POINTS[name])
    title, _, rest = text.partition("\n")
    return title.partition(" - ")[2], rest.strip()


def _help_text(entry_point: str) -> str:
    name, _, function = entry_point.partition(":")
    module = import_module(name)
    if isinstance(tool := getattr(module, "TOOL", None), Tool):
        return tool.help  # on a Corosync node, running a corosync-* tool would replace this process
    columns = os.environ.get("COLUMNS")
    os.environ["COLUMNS"] = "80"  # argparse would otherwise wrap to the terminal's width
    try:
        with redirect_stdout(io.StringIO()) as output, suppress(SystemExit):
            getattr(module, function)(["--help"])
    finally:
        if columns is None:
            del os.environ["COLUMNS"]
        else:
            os.environ["COLUMNS"] = columns
    return output.getvalue()
