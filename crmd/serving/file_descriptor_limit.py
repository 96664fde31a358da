"""Raises the controller's file descriptor limit to fit the maximum number of client connections."""

from __future__ import annotations

import errno
import resource
from collections.abc import Callable, Mapping

from crmd.serving.client_quotas import CONNECTIONS_MAX
from ipc.log.record import Note

OTHERS = 512
"""The file descriptors reserved for the store, other daemons, workers and connections about to be rejected."""


def connections_that_fit(note: Callable[[Note], None], wanted: int = CONNECTIONS_MAX) -> int:
    """Raise the soft limit on open files to allow `wanted` client connections, as far as the hard limit permits.

    Return the number of connections that can be supported.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    needed = wanted + OTHERS
    if soft == resource.RLIM_INFINITY or soft >= needed:
        return wanted
    allowed = needed if hard == resource.RLIM_INFINITY else min(hard, needed)
    resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, hard))
    if allowed == needed:
        return wanted
    fit = max(8, min(wanted, allowed // 2))
    text = (
        f"limiting client connections to {fit} instead of {wanted}: the open file limit is {hard}, but "
        f"{needed} is needed"
    )
    note(Note("warning", "files.limit", text, {"limit": hard}))
    return fit


def is_shortage(context: Mapping[str, object]) -> bool:
    """Return whether an asyncio error means that a connection could not be accepted for lack of file descriptors or
    memory.

    Such an error is not fatal, because asyncio retries automatically.
    """
    error = context.get("exception")
    short = isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
    return short and "socket" in context
