"""Parse agent parameters that hold a duration."""

import math

from ocf.agent import Call, Exit, fail

_UNITS_S = {"us": 1e-6, "ms": 1e-3, "msec": 1e-3, "": 1.0, "s": 1.0, "sec": 1.0, "m": 60.0, "min": 60.0, "h": 3600.0,
            "hr": 3600.0}  # fmt: skip


def parse_seconds(text: str) -> float | None:
    """Return a duration in seconds, or None if it is invalid. The unit is optional."""
    number = text.rstrip("abcdefghijklmnopqrstuvwxyz")
    try:
        value = float(number) * _UNITS_S[text[len(number) :]]
    except ValueError, KeyError:
        return None
    return value if 0 <= value < math.inf else None


def seconds(call: Call, name: str) -> float:
    """Return a duration parameter in seconds. Raise AgentError if the value is invalid."""
    text = call.text(name).strip()
    if (value := parse_seconds(text)) is None:
        fail(Exit.NOT_CONFIGURED, f"parameter {name}: {text!r} is not a duration such as 5s or 500ms")
    return value
