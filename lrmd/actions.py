"""What the actions of agents do to a resource, and what their results say of it."""

from ipc.digits import is_number
from lrmd.messages import Finished, OcfExit, Operation, OperationStatus

CHANGES_STATE = frozenset(
    {"start", "stop", "promote", "demote", "migrate_to", "migrate_from", "reload", "reload-agent"}
)
"""Actions after which older recurring operations say nothing any more; they are cancelled when one is accepted."""

STARTS = frozenset({"start", "migrate_from"})
"""Whatever comes of them, a stop has to undo what they were given."""

RELOADS = frozenset({"reload", "reload-agent"})
"""They take over new parameters, if they succeed."""

BEGINS = frozenset({"start", "promote", "migrate_from"})
"""Actions from whose first instant on the resource may be active here."""

ACTIVE_EXITS = frozenset(
    {OcfExit.OK, OcfExit.RUNNING_PROMOTED, OcfExit.FAILED_PROMOTED, OcfExit.DEGRADED, OcfExit.DEGRADED_PROMOTED}
)
_ABSENT_EXITS = frozenset({OcfExit.ARGS, OcfExit.UNIMPLEMENTED, OcfExit.NOT_INSTALLED, OcfExit.NOT_CONFIGURED})

STONITH = "stonith"
"""The class of fence devices, for which no process runs."""


def is_expected(result: Finished) -> bool:
    """Whether a result is what the DC wanted (by the transition key, where there is one) or else plainly good."""
    if result.status is not OperationStatus.DONE:
        return False
    target = expected_exit(result.operation.transition_key)
    if target is not None and result.exit_code == target:
        return True
    if result.operation.action == "monitor" and result.operation.interval_ms == 0:
        return result.exit_code in ACTIVE_EXITS or result.exit_code == OcfExit.NOT_RUNNING
    return target is None and result.exit_code in ACTIVE_EXITS - {OcfExit.FAILED_PROMOTED}


def expected_exit(transition_key: str) -> int | None:
    """The third part of `action:transition:expected-rc:uuid`; None where the key has another form."""
    parts = transition_key.split(":")
    if len(parts) == 4 and is_number(parts[2]):
        return int(parts[2])
    return None


def is_probe(operation: Operation) -> bool:
    """Whether it asks once if the resource runs."""
    return operation.action == "monitor" and not operation.interval_ms


def announces_migration(operation: Operation) -> bool:
    """Whether it is the probe after which a resource may arrive here from another node, without any operation here."""
    target = operation.meta.get("CRM_meta_migrate_target")
    return is_probe(operation) and target is not None and target == operation.meta.get("CRM_meta_on_node")


def found_stopped(operation: Operation, exit_code: int, status: OperationStatus) -> bool:
    """Whether this was a probe, and found that the resource does not run: monitors of a running one say nothing now."""
    return is_probe(operation) and may_be_active(exit_code, status) is False


def says_active(exit_code: int, status: OperationStatus) -> bool:
    """Whether the agent itself says that the resource runs."""
    return status is OperationStatus.DONE and exit_code in ACTIVE_EXITS


def may_be_active(exit_code: int, status: OperationStatus) -> bool | None:
    """What a probe's result says: active (or broken in a way that may be active), not active, or nothing."""
    if status is OperationStatus.DONE and exit_code == OcfExit.NOT_RUNNING:
        return False
    if status is OperationStatus.NOT_INSTALLED or exit_code in _ABSENT_EXITS:
        return None
    return True
