"""Whether this process may start ssh. The shell's option `no-ssh` forbids it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

_forbidden = [False]
"""The settings of the nested commands that are running. Worker threads would not see a context variable."""


@contextmanager
def ssh_policy(*, forbidden: bool) -> Iterator[None]:
    """Forbid or allow ssh in all threads until the end of the `with` block."""
    _forbidden.append(forbidden)
    try:
        yield
    finally:
        _forbidden.pop()


def ssh_refusal() -> str:
    """Return the reason why ssh must not be used, or an empty string if it is allowed."""
    return "ssh is disabled by the option core.no_ssh" if _forbidden[-1] else ""
