"""`pacekeeper compatibility`, which prints or sets this machine's compatibility level."""

from __future__ import annotations

from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from ipc.files.permissions import make_directory
from ipc.system.compatibility_variable import VARIABLE
from manage.common import compatibility
from manage.common.atomic_files import write_atomically
from manage.common.option_parser import Option, UsageError

TOOL = Tool(
    "pacekeeper compatibility",
    "print or set the release whose exit codes and output this machine keeps",
    (Option("if-unset", ("--if-unset",), "keep a level that is already stored"),),
    usage=f"[options] [{'|'.join(compatibility.LEVELS)}]",
    formats=("text",),
    words=True,
    notes=f"""
The default level is {compatibility.DEFAULT}. A change takes effect at once, on this machine only.
Levels 0.1a and 0.1b stand for the first two of the three releases with version 0.1.0.
The environment variable {VARIABLE} overrides the stored level.
""",
)


def main(argv: list[str] | None = None) -> int:
    """Run `pacekeeper compatibility`."""
    return run(TOOL, argv, _print_or_set)


def _print_or_set(call: ToolCall) -> int:
    words, if_unset = call.given.words, call.given.has("if-unset")
    if not words and not if_unset:
        call.print_text(f"{compatibility.level()}\n")
        return exit_codes.OK
    if (level := " ".join(words)) not in compatibility.LEVELS:
        raise UsageError(f"invalid compatibility level {level!r}: expected one of {', '.join(compatibility.LEVELS)}")
    path = compatibility.level_file()
    if not (if_unset and path.exists()):
        make_directory(path.parent, 0o755)
        write_atomically(path, f"{level}\n".encode(), 0o644)
        call.print_text(f"Compatibility level {level}: commands keep the exit codes and output of that release.\n")
    return exit_codes.OK
