"""Edit a text file on several nodes, preserving each node's local differences."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import command_error_text, put_file, run_on

_TIMEOUT_S = 60.0


def change_file(nodes: Sequence[str], path: str, change: Callable[[str], str]) -> dict[str, str]:
    """Apply `change` to the file's content on each node. Return the error messages by node."""
    problems = {}
    for ran in run_on(nodes, ["cat", path], _TIMEOUT_S):
        if ran.code:
            problems[ran.node] = command_error_text(ran)
            continue
        text = ran.out
        changed = change(text)
        if changed == text:
            continue
        if "\ufffd" in text:
            problems[ran.node] = f"{path} is not valid UTF-8"
            continue
        written = put_file([ran.node], path, changed.encode())[0]
        if written.code:
            problems[ran.node] = command_error_text(written)
    return problems


def change_everywhere(nodes: Sequence[str], path: str, change: Callable[[str], str]) -> None:
    """Like `change_file`, but raise Failure if the file could not be changed on a node."""
    if problems := change_file(nodes, path, change):
        text = f"{path} could not be updated on {', '.join(problems)}: fix the problem and repeat the command"
        raise Failure(exit_codes.ERROR, text, tuple(f"  {node}: {problem}" for node, problem in problems.items()))
