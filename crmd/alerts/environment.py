"""Builds the environment variables of an alert agent.

Source: Pacemaker Explained, "Alerts". The legacy `CRM_notify_*` names are set as well as `CRM_alert_*`.
"""

from __future__ import annotations

import re
from datetime import datetime

from crmd.alerts.configuration import AlertTarget
from crmd.alerts.events import AlertEvent
from ipc.version import VERSION

PREFIXES = ("CRM_alert_", "CRM_notify_")
_FRACTION = re.compile(r"%%|%(\d*)N")
_MICROSECONDS_DIGITS = 6


def variables(alert: AlertTarget, event: AlertEvent, sequence: int, at: datetime) -> dict[str, str]:
    """Return the environment variables for one run of an alert agent.

    `sequence` counts this node's alerts, and `at` must have a time zone.
    """
    told = {
        "kind": event.kind,
        "version": VERSION,
        "recipient": alert.recipient,
        "node_sequence": str(sequence),
        "timestamp": timestamp(alert.timestamp_format, at),
        "timestamp_epoch": str(int(at.timestamp())),
        "timestamp_usec": f"{at.microsecond:06}",
        **event.values,
    }
    # As in Pacemaker, the user's instance attributes override the cluster's values.
    return {f"{prefix}{name}": value for prefix in PREFIXES for name, value in told.items()} | alert.variables


def timestamp(pattern: str, at: datetime) -> str:
    """Format a time like date(1), where `%3N` gives the first three digits of the fractional second."""

    def fraction(found: re.Match[str]) -> str:
        if found[0] == "%%":
            return "%%"
        digits = min(int(found[1][-2:] or _MICROSECONDS_DIGITS), _MICROSECONDS_DIGITS) or _MICROSECONDS_DIGITS
        return f"{at.microsecond:06}"[:digits]

    return at.strftime(_FRACTION.sub(fraction, pattern))
