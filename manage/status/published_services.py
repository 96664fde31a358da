"""Prepare the states of services for JSON output."""

from __future__ import annotations

from msgspec.structs import replace

from manage.common.compatibility import Conflict
from pengine.explain.availability_types import Service


def published_services(services: list[Service]) -> list[Service]:
    """Return services in the form of this machine's compatibility level. The result is only suitable for encoding."""
    if not Conflict.SERVICE_PARTS.is_old():
        return services
    return [
        replace(each, parts=tuple((p.name, p.nodes, p.promoted, p.single, p.interval_ms) for p in each.parts))
        for each in services
    ]
