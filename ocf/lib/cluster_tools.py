"""Run the cluster's command-line tools from a resource agent."""

import os
from pathlib import Path

from ipc import exit_codes
from ipc.system.programs import ProgramError, ProgramTimeout, run_program

LIMIT_S = 10.0
"""The timeout for one tool invocation, so that a hung tool cannot block the agent's action."""


def call_tool(name: str, *arguments: str) -> str:
    """Run a cluster command-line tool and return an error message, or "" on success.

    The tool inherits the agent's environment, including OCF_RESOURCE_INSTANCE.
    """
    return _run(name, arguments)[1]


def tool_output(name: str, *arguments: str) -> str:
    """Run a tool and return its output, or "" on failure."""
    return cluster_answer(name, *arguments) or ""


def cluster_answer(name: str, *arguments: str) -> str | None:
    """Like `tool_output`, but return None if the controller is not running or does not answer."""
    return _run(name, arguments)[0]


def tool_path(name: str) -> str:
    """Return the command that runs one of the cluster's tools."""
    directory = os.environ.get("HA_SBIN_DIR")
    return str(Path(directory) / name) if directory else name


def _run(name: str, arguments: tuple[str, ...]) -> tuple[str | None, str]:
    tool = tool_path(name)
    try:
        done = run_program([tool, *arguments], check=False, timeout_s=LIMIT_S)
    except ProgramTimeout:
        return None, f"{tool} timed out after {LIMIT_S:g} s"
    except ProgramError as error:
        return "", error.text
    if done.code:
        output = None if done.code in (exit_codes.DISCONNECT, exit_codes.TIMEOUT) else ""
        return output, f"{tool} failed ({done.code}): {done.errors.strip()}"
    return done.output.strip(), ""
