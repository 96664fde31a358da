"""Names of attributes that programs count in: failures of resources on nodes, versions of a CIB.

Loads nothing that is slow to import: tools need it before they have asked anybody.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from ipc.digits import is_number

VERSION_ATTRIBUTES = ("admin_epoch", "epoch", "num_updates")
"""Of a `cib` element: they hold its version, most significant first."""
FAIL_COUNT = "fail-count-"
LAST_FAILURE = "last-failure-"
LEFT_RUNNING = "left-running"
"""What a node left running when its cluster software was stopped."""
SHUTDOWN = "shutdown"
DRILL = "drill"
"""Marks the node of a drill in progress."""
DRILL_STANDBY = "yes"
"""The value that a drill gives `standby`. Tools write `on` or `true`, so the two can be distinguished."""
UNFENCED = "#node-unfenced"
"""Since when a node has its disks and ports back; it ends with its membership, and so does what goes with it."""
DIGESTS_ALL, DIGESTS_SECURE = "#digests-all", "#digests-secure"
"""By which parameters of which devices that was done."""
PROMOTION_SCORE = "master-"


def attribute_id(set_id: str, name: str) -> str:
    """Return the id of the nvpair of an attribute: characters that ids may not have become dots."""
    return "".join(
        [each if each.isascii() and (each.isalnum() or each in "_.-") else "." for each in f"{set_id}-{name}"]
    )


def base_name(resource: str) -> str:
    """An id without the number of an instance."""
    name, separator, number = resource.rpartition(":")
    return name if separator and number.isdigit() else resource


def fail_count_name(resource: str, operation: str, interval_ms: int) -> str:
    """`fail-count-RESOURCE#OPERATION_INTERVAL`; the resource as operations name it, with its number where instances are
    told apart."""
    return f"{FAIL_COUNT}{resource}#{operation}_{interval_ms}"


def promotion_score_name(resource: str) -> str:
    """`master-RESOURCE`: how much a node is to have the promoted instance."""
    return f"{PROMOTION_SCORE}{resource}"


def last_failure_name(resource: str, operation: str, interval_ms: int) -> str:
    """`last-failure-RESOURCE#OPERATION_INTERVAL`, whose value is the wall clock in seconds."""
    return f"{LAST_FAILURE}{resource}#{operation}_{interval_ms}"


class FailureName(msgspec.Struct):
    """A fail count's or last failure's name, taken apart."""

    resource: str
    operation: str
    interval_ms: int

    @classmethod
    def parse(cls, name: str) -> FailureName | None:
        """Read an attribute's name; None where it is neither."""
        for prefix in (FAIL_COUNT, LAST_FAILURE):
            if name.startswith(prefix):
                resource, hash_, rest = name[len(prefix) :].rpartition("#")
                operation, line, interval = rest.rpartition("_")
                if hash_ and line and is_number(interval):
                    return cls(resource, operation, int(interval))
        return None


def failures_of(names: Iterable[str], resource: str, operation: str = "", interval_ms: int = -1) -> tuple[str, ...]:
    """Those of `names` that are failures of this resource (empty: of any), operation (empty) and interval (-1).

    A resource without a number stands for all its instances; the number of one that is not told apart does not count.
    """
    found = []
    for name in names:
        parsed = FailureName.parse(name)
        if parsed is None or (resource and not _concerns(parsed.resource, resource)):
            continue
        if (operation and parsed.operation != operation) or (interval_ms >= 0 and parsed.interval_ms != interval_ms):
            continue
        found.append(name)
    return tuple(found)


def scores_of(names: Iterable[str], resource: str) -> tuple[str, ...]:
    """Those of `names` that are promotion scores of a resource or its instances."""
    scores = [name for name in names if name.startswith(PROMOTION_SCORE)]
    return tuple([name for name in scores if _concerns(name.removeprefix(PROMOTION_SCORE), resource)])


def _concerns(counted: str, resource: str) -> bool:
    return counted in (resource, base_name(resource)) or base_name(counted) == resource
