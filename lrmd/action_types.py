"""Classifies agent actions by their effect on a resource, and interprets their exit codes."""

from ipc.text.integer_parsing import is_number
from lrmd.messages import Finished, OcfExit, Operation, OperationStatus

CHANGES_STATE = frozenset(
    {"start", "stop", "promote", "demote", "migrate_to", "migrate_from", "reload", "reload-agent"}
)
"""Actions that change a resource's state. Accepting one cancels the resource's recurring operations."""

STARTS = frozenset({"start", "migrate_from"})
"""Actions whose parameters the next stop must use, whether or not they succeeded."""

RELOADS = frozenset({"reload", "reload-agent"})
"""Actions that apply new parameters to a running resource if they succeed."""

RELOAD_SERVICE = "reload-service"
"""The action that makes a running service reread its own configuration. The agent receives it as `reload`."""

ACTIVATING = frozenset({"start", "promote", "migrate_from"})
"""Actions that may make the resource active on this node as soon as they begin."""

ACTIVE_EXITS = frozenset(
    {OcfExit.OK, OcfExit.RUNNING_PROMOTED, OcfExit.FAILED_PROMOTED, OcfExit.DEGRADED, OcfExit.DEGRADED_PROMOTED}
)
PROMOTED_EXITS = frozenset({OcfExit.RUNNING_PROMOTED, OcfExit.FAILED_PROMOTED, OcfExit.DEGRADED_PROMOTED})
_ABSENT_EXITS = frozenset({OcfExit.ARGS, OcfExit.UNIMPLEMENTED, OcfExit.NOT_INSTALLED, OcfExit.NOT_CONFIGURED})

OPERATION_PARAMETERS = frozenset({"OCF_CHECK_LEVEL", "trace_ra", "trace_file"})
"""Parameters that control the operation rather than the resource. They always come from the request."""

STONITH = "stonith"
"""The resource class of fence devices, which have no running process."""


def is_expected(result: Finished) -> bool:
    """Return whether an operation's result is the expected one.

    The exit code must match the one in the transition key or, if there is no key, indicate a healthy resource. A probe
    that finds the resource active or stopped is always expected.
    """
    if result.status is not OperationStatus.DONE:
        return False
    target = expected_exit(result.operation.transition_key)
    if target is not None and result.exit_code == target:
        return True
    if result.operation.action == "monitor" and result.operation.interval_ms == 0:
        return result.exit_code in ACTIVE_EXITS or result.exit_code == OcfExit.NOT_RUNNING
    return target is None and result.exit_code in ACTIVE_EXITS - {OcfExit.FAILED_PROMOTED}


def expected_exit(transition_key: str) -> int | None:
    """Return the expected exit code from `action:transition:expected-rc:uuid`, or None for a malformed key."""
    parts = transition_key.split(":")
    if len(parts) == 4 and is_number(parts[2]):
        return int(parts[2])
    return None


def is_probe(operation: Operation) -> bool:
    """Return whether an operation is a probe, which is a non-recurring monitor."""
    return operation.action == "monitor" and not operation.interval_ms


def is_active_monitor(operation: Operation) -> bool:
    """Return whether an operation is a recurring monitor for a role other than Stopped."""
    is_recurring = operation.action in ("monitor", "status") and operation.interval_ms > 0
    return is_recurring and expected_exit(operation.transition_key) != OcfExit.NOT_RUNNING


def announces_migration(operation: Operation) -> bool:
    """Return whether an operation is the probe that the target node runs before a live migration.

    From then on, the resource may become active on this node without a local start operation.
    """
    target = operation.meta.get("CRM_meta_migrate_target")
    return is_probe(operation) and target is not None and target == operation.meta.get("CRM_meta_on_node")


def found_stopped(operation: Operation, exit_code: int, status: OperationStatus) -> bool:
    """Return whether an operation was a probe that found the resource stopped."""
    return is_probe(operation) and may_be_active(exit_code, status) is False


def reports_active(exit_code: int, status: OperationStatus) -> bool:
    """Return whether the agent completed and reported the resource as active."""
    return status is OperationStatus.DONE and exit_code in ACTIVE_EXITS


def may_be_active(exit_code: int, status: OperationStatus) -> bool | None:
    """Interpret a probe result: True if active or failed, False if stopped, None if the agent cannot determine it."""
    if status is OperationStatus.DONE and exit_code == OcfExit.NOT_RUNNING:
        return False
    if status is OperationStatus.NOT_INSTALLED or exit_code in _ABSENT_EXITS:
        return None
    return True
