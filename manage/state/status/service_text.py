"""Describes the state of a service, in the same words for the shell, the tools and the console."""

from __future__ import annotations

from datetime import datetime, tzinfo

from manage.common.durations import human_duration
from pengine.explain.availability_types import Service

_HALF_A_DAY_S = 12 * 3600


def sentence(service: Service, now: int, zone: tzinfo) -> str:
    """Describe a service's state, its duration and cause, and when the service was last known to be healthy."""
    well = f"; last confirmed healthy at {clock(service.well_at, now, zone)}" if service.well_at else ""
    return headline(service, now) + well + _still_active(service)


def _still_active(service: Service) -> str:
    """Name the nodes on which an unavailable service may still be active."""
    actual = service.actual
    if not actual.nodes or service.is_served or service.state == "off":
        return ""
    return f" ({'last' if actual.condition == 'unknown' else 'active'} on {', '.join(actual.nodes)})"


def headline(service: Service, now: int) -> str:
    """Describe a service's state, with its duration and cause."""
    return summary(service, now) + (f": {service.cause}" if service.cause else "")


def summary(service: Service, now: int) -> str:
    """Return the state of a service and its duration, without the cause."""
    hanging = f" with {', '.join(service.resources[1:])}" if service.resources[1:] else ""
    since = f", for at least {human_duration(max(0, now - service.since))} now" if service.since else ""
    return f"{service.name}{hanging} {service.text}{since}"


def clock(at: float, now: float, zone: tzinfo) -> str:
    """Format a time of day. Include the date if the time is 12 hours or more from `now`."""
    return datetime.fromtimestamp(at, zone).strftime("%H:%M:%S" if abs(now - at) < _HALF_A_DAY_S else "%b %d %H:%M:%S")
