"""Decides which CIB changes abort the current transition and require a new scheduler run.

Only changes by users and other programs are checked here. The DC handles its own writes directly.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum

import msgspec

from cib.typed_views.change_events import (
    AttributeChanged,
    AttributesRemoved,
    Change,
    CibAttributesChanged,
    ConfigurationChanged,
    DocumentReplaced,
    NodeStateChanged,
    NodeStateRemoved,
    OperationForgotten,
    OperationRecorded,
    ResourceHistoryRemoved,
    TicketsChanged,
)
from cib.values.scalars import INFINITY
from lrmd.messages import OperationStatus

_CIB_ATTRIBUTES = ("have-quorum", "no-quorum-panic")
"""The attributes of the `cib` element that the scheduler reads."""


class Due(IntEnum):
    """How urgently the scheduler must run again. The higher value takes precedence."""

    NOT = 0
    SOON = 1
    """Only the configuration changed. More changes may follow and can share one scheduler run."""
    NOW = 2
    """The cluster's state changed, so a recovery may be waiting."""


class Abort(msgspec.Struct, frozen=True):
    """A request to abort a transition. Only actions with at least this `priority` may still start."""

    reason: str
    priority: int = INFINITY
    due: Due = Due.NOW


def abort_for(changes: Iterable[Change]) -> Abort | None:
    """Return a transition abort request for the first CIB change that affects scheduling, or None if none does."""
    found = [(reason, change) for change in changes if (reason := _reason(change))]
    if not found:
        return None
    configured = all(isinstance(change, ConfigurationChanged) for _, change in found)
    return Abort(found[0][0], due=Due.SOON if configured else Due.NOW)


def _reason(change: Change) -> str:
    match change:
        case ConfigurationChanged(sections):
            return f"the configuration changed ({', '.join(sections)})"
        case CibAttributesChanged(changed, removed):
            names = [name for name, _ in changed] + list(removed)
            found = [name for name in names if name in _CIB_ATTRIBUTES]
            return f"{found[0]} changed" if found else ""
        case NodeStateChanged(node):
            return f"the state of {node} was changed"
        case NodeStateRemoved(node):
            return f"the state of {node} was removed"
        case OperationRecorded():
            pending = change.status == OperationStatus.PENDING
            return (
                ""
                if pending
                else (f"a result of {change.operation_key} on {change.node} was written by hand into the CIB")
            )
        case OperationForgotten(node, resource):
            return f"an operation result of {resource} on {node} was removed from the CIB"
        case ResourceHistoryRemoved(node, resource):
            return f"the operation history of {resource or 'all resources'} on {node} was removed"
        case AttributeChanged(node, name):
            return f"attribute {name} of {node} changed"
        case AttributesRemoved(node):
            return f"the attributes of {node} were removed"
        case TicketsChanged():
            return "a ticket changed"
        case DocumentReplaced():
            return "the CIB was replaced"
