"""What an alert's program finds in its environment.

Source: Pacemaker Explained, "Alerts"; the names of the older interface are still set beside the present ones.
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
    """All variables of one run. `sequence` grows with each on this node; `at` has a time zone."""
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
    # The user's own come last, as with Pacemaker: an agent can be given another value than the cluster's.
    return {f"{prefix}{name}": value for prefix in PREFIXES for name, value in told.items()} | alert.variables


def timestamp(pattern: str, at: datetime) -> str:
    """A time in a format of date(1): `%3N` is the first three digits of the fraction of a second."""

    def fraction(found: re.Match[str]) -> str:
        if found[0] == "%%":
            return "%%"
        digits = min(int(found[1][-2:] or _MICROSECONDS_DIGITS), _MICROSECONDS_DIGITS) or _MICROSECONDS_DIGITS
        return f"{at.microsecond:06}"[:digits]

    return at.strftime(_FRACTION.sub(fraction, pattern))
