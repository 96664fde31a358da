"""Limits on the configuration that bound the time and memory of a scheduler run.

Pacemaker has no such limits. It would work on an excessive configuration for hours, or until it ran out of memory.
"""

from __future__ import annotations

from cib.errors import CibError
from ipc import exit_codes

INSTANCES_MAX = 1000
"""The maximum number of clone instances or bundle replicas. A clone may always have one instance per node."""


class SchedulerLimitError(CibError):
    """The configuration exceeds a scheduler limit. `subject` names the offending object."""

    rc = exit_codes.CONFIG

    def __init__(self, subject: str, found: str, expected: str) -> None:
        super().__init__(f"{subject}: {found}, expected {expected}")
        self.subject = subject
        self.found = found
        self.expected = expected


def check_instances(subject: str, name: str, number: int, nodes: int = 0) -> None:
    """Raise `SchedulerLimitError` if a clone or bundle has too many instances."""
    most = max(INSTANCES_MAX, nodes)
    if number > most:
        raise SchedulerLimitError(subject, f"{name} has the value {number}", f"at most {most}")
