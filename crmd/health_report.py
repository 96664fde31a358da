"""The result of the background health check, as the DC stores it and sends it to clients.

Clients request it with `ReadIncidents` and a reserved time. That request has the required access rule (the ACLs
must hide nothing from the user), and released nodes answer it harmlessly.
"""

from __future__ import annotations

import msgspec

READ_HEALTH = (1 << 62) + 2
"""Return the last report, and keep the background check running."""
EXPIRE_HEALTH = (1 << 62) + 3
"""Repeat the check early, because the client knows that its result may have changed."""


class HealthReport(msgspec.Struct, frozen=True):
    """The DC's answer to a client."""

    findings: bytes
    """The findings of the checks that query the nodes, as JSON. Empty if there is no current result."""
    reason: str = ""
    """Why there is no current result."""
    is_pending: bool = False
    """Whether a result is expected soon."""


class Problem(msgspec.Struct, frozen=True):
    """A finding that did not pass, in the form that alerts need."""

    key: str
    """Identifies the same problem in successive runs."""
    check: str
    result: str
    is_live: bool
    """Whether it was found by querying the nodes."""
    variables: dict[str, str]


class HealthRun(msgspec.Struct, frozen=True):
    """The output of the process that runs the check."""

    findings: bytes
    problems: tuple[Problem, ...] = ()
    """The most severe first. Empty unless an alert needs them."""
