"""Distinct types for monotonic time and wall-clock time, so that the type checker catches confusion between them."""

from typing import NewType

Milliseconds = NewType("Milliseconds", int)
"""A point in time or a duration on the monotonic clock (CLOCK_BOOTTIME), whole milliseconds."""

WallSeconds = NewType("WallSeconds", int)
"""Unix time in seconds. Use it for date rules, failure expiry and display, but never for timeouts."""
