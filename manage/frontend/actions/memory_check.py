"""Rejects an action for which the console lacks memory. The kernel would kill the console halfway through it."""

from __future__ import annotations

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.available_memory import memory_left

ACTION_MAX = 30
"""The additional memory for an action or its preview, as a multiple of the CIB's size. Source: bench.console_memory."""


def require_memory(cib_bytes: int, command: str) -> None:
    """Raise Failure if an action on a CIB of this size may exhaust the memory. `command` is its shell equivalent."""
    needed, left = cib_bytes * ACTION_MAX, max(memory_left(), 0)
    if needed > left:
        text = f"this action needs about {needed >> 20} MiB of memory, but the console has only {left >> 20} MiB left"
        advice = f"Nothing was changed. Run '{command or 'crm'}' in a terminal instead."
        raise Failure(exit_codes.UNAVAILABLE, text, (advice,))
