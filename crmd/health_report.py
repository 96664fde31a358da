"""The result of the background health check, as the DC stores it and sends it to clients.

Clients request it with `ReadIncidents` and a reserved time. That request has the required access rule (the ACLs
must hide nothing from the user).
"""

from __future__ import annotations

import msgspec

READ_HEALTH = (1 << 62) + 2
"""Return the last report, and keep the background check running."""
EXPIRE_HEALTH = (1 << 62) + 3
"""Repeat the check early, because the client knows that its result may have changed."""


class HealthReport(msgspec.Struct, frozen=True):
    """The result of the DC's background health check, as sent to a client."""

    findings: bytes
    """The findings of the checks that query the nodes, as JSON. Empty if there is no current result."""
    reason: str = ""
    """Why there is no current result."""
    is_pending: bool = False
    """Whether a result is expected soon."""
    failover: bytes = b""
    """The failover readiness of the services, as compressed JSON."""
    replication: bytes = b""
    """The replication state of the database instances, as JSON."""
    configuration: tuple[int, ...] = ()
    """The admin_epoch and epoch of the configuration that was checked. Empty if the DC runs version 1.2."""


class Problem(msgspec.Struct, frozen=True):
    """A problem that the health check found, with the details needed to send an alert."""

    key: str
    """Identifies the same problem in successive runs."""
    check: str
    result: str
    is_live: bool
    """Whether it was found by querying the nodes."""
    variables: dict[str, str]


class HealthRun(msgspec.Struct, frozen=True):
    """The output of the subprocess that runs the cluster health check."""

    findings: bytes
    problems: tuple[Problem, ...] = ()
    """The most severe first. Empty unless an alert needs them."""
    failover: bytes = b""
    replication: bytes = b""
