"""Names of the attributes that the cluster maintains, such as fail counts, promotion scores and CIB versions.

Tools import this module at startup, so it must avoid slow imports.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from ipc.text.integer_parsing import is_number

VERSION_ATTRIBUTES = ("admin_epoch", "epoch", "num_updates")
"""The attributes of `cib` that hold its version, most significant first."""
FAIL_COUNT = "fail-count-"
LAST_FAILURE = "last-failure-"
STABLE_S = 300
"""A resource that has run this long has recovered. Its next failure is unrelated to the earlier ones."""
START_RETRIES = "#start-retries-"
LEFT_RUNNING = "left-running"
"""The node attribute that lists the resources left running when the node's cluster services stopped."""
SHUTDOWN = "shutdown"
DRILL = "drill"
"""Marks the node of a drill in progress."""
DRILL_STANDBY = "yes"
"""The value that a drill gives `standby`. Tools write `on` or `true`, so the two can be distinguished."""
ROLLING_RESTART = "rolling-restart"
"""Holds the progress of an unfinished rolling restart, on the node that coordinates it."""
REMOVAL = "removal-in-progress"
"""A transient mark on a node that its removal has put in standby. A removal also writes `DRILL_STANDBY`."""
UNFENCED = "#node-unfenced"
"""The time when a node was unfenced. It is cleared with the digests below when the node leaves the cluster."""
DIGESTS_ALL, DIGESTS_SECURE = "#digests-all", "#digests-secure"
"""Digests of the device parameters with which the node was unfenced."""
PROMOTION_SCORE = "master-"
DELAY = "#delay:"
"""The name prefix under which an attribute update sets the attribute's dampening delay, in milliseconds."""
UTILIZATION = "#utilization:"
"""The name prefix of a transient utilization attribute everywhere but in the CIB, which has a separate set for them."""
NOT_READY = "not-ready"
"""The transient attribute that lists the top-level resources for which the health check found an obstacle."""


def attribute_id(set_id: str, name: str) -> str:
    """Return the nvpair id for an attribute, replacing characters that are invalid in ids with dots."""
    return "".join(
        [each if each.isascii() and (each.isalnum() or each in "_.-") else "." for each in f"{set_id}-{name}"]
    )


def transient_place(node_id: str, name: str) -> tuple[str, str, str]:
    """Return the tag and id of the set that stores a transient attribute, and the attribute's name in that set."""
    if name.startswith(UTILIZATION):
        return "utilization", f"status-utilization-{node_id}", name.removeprefix(UTILIZATION)
    return "instance_attributes", f"status-{node_id}", name


def transient_name(set_tag: object, name: str) -> str:
    """Return the full name of the transient attribute that is stored as `name` in a set with this tag."""
    return UTILIZATION + name if set_tag == "utilization" else name


def base_name(resource: str) -> str:
    """Return a resource id without its clone instance number."""
    name, separator, number = resource.rpartition(":")
    return name if separator and number.isdigit() else resource


def fail_count_name(resource: str, operation: str, interval_ms: int) -> str:
    """Return `fail-count-RESOURCE#OPERATION_INTERVAL`. For unique clones, `resource` includes the instance number."""
    return f"{FAIL_COUNT}{resource}#{operation}_{interval_ms}"


def promotion_score_name(resource: str) -> str:
    """Return `master-RESOURCE`, the name of the node attribute that holds the promotion score."""
    return f"{PROMOTION_SCORE}{resource}"


def last_failure_name(resource: str, operation: str, interval_ms: int) -> str:
    """Return `last-failure-RESOURCE#OPERATION_INTERVAL`, the name of the attribute with the failure's Unix time."""
    return f"{LAST_FAILURE}{resource}#{operation}_{interval_ms}"


def start_retries_name(resource: str) -> str:
    """Return the name of the attribute that counts a resource's retries on a node since it last ran for `STABLE_S`."""
    return f"{START_RETRIES}{resource}#start_0"


def early_recovery_name(resource: str, interval_ms: int) -> str:
    """Return the name of the attribute with the Unix time at which a monitor failed ahead of its schedule."""
    return f"{START_RETRIES}{resource}#early_{interval_ms}"


def granted_retry_name(resource: str) -> str:
    """Return the name of the attribute that grants one retry to a resource that failed during an early recovery."""
    return f"{START_RETRIES}{resource}#granted_0"


class FailureName(msgspec.Struct):
    """The components of a `fail-count-`, `last-failure-` or `#start-retries-` attribute name."""

    resource: str
    operation: str
    interval_ms: int

    @classmethod
    def parse(cls, name: str) -> FailureName | None:
        """Parse an attribute name. Return None unless it records a resource's failures."""
        for prefix in (FAIL_COUNT, LAST_FAILURE, START_RETRIES):
            if name.startswith(prefix):
                resource, hash_, rest = name[len(prefix) :].rpartition("#")
                operation, line, interval = rest.rpartition("_")
                if hash_ and line and is_number(interval):
                    return cls(resource, operation, int(interval))
        return None


def failures_of(names: Iterable[str], resource: str, operation: str = "", interval_ms: int = -1) -> tuple[str, ...]:
    """Return the failure attributes in `names` that match a resource, operation and interval.

    An empty string or -1 matches anything. A resource id without an instance number matches all instances. The number
    is ignored for anonymous clones.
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
    """Return the attributes in `names` that are promotion scores of a resource or its instances."""
    scores = [name for name in names if name.startswith(PROMOTION_SCORE)]
    return tuple([name for name in scores if _concerns(name.removeprefix(PROMOTION_SCORE), resource)])


def _concerns(counted: str, resource: str) -> bool:
    return counted in (resource, base_name(resource)) or base_name(counted) == resource
