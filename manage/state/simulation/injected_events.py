"""The hypothetical events that can be injected into a simulation, and their command-line syntax.

Source: Pacemaker Administration, "Simulating cluster activity with crm_simulate".
"""

from __future__ import annotations

import msgspec

from cib.values.scalars import is_false, is_true
from ipc.text.integer_parsing import is_number
from manage.common.option_parser import UsageError
from pengine.simulation.events import AttributeWritten
from pengine.simulation.graph_execution import OperationFailure

ONLINE, OFFLINE, FAILING = "Online", "Offline", "Failing"
GRANTING, REVOKING, STANDBY, ACTIVATING = "Granting", "Revoking", "Standby", "Activating"


class NodeModified(msgspec.Struct, eq=False):
    """A simulated node event: the node comes online, goes offline or fails."""

    action: str
    node: str


class TicketModified(msgspec.Struct, eq=False):
    """A ticket is granted, revoked, made standby or activated."""

    action: str
    ticket: str


class ResultInjected:
    """A simulated operation result. `spec` is the original command-line text."""

    __slots__ = ("result", "spec")

    def __init__(self, spec: str) -> None:
        self.spec = spec
        self.result = parse_operation(spec)


Modification = NodeModified | TicketModified | ResultInjected | AttributeWritten


class Injections:
    """All events to inject into a simulation. An empty `quorum` or `watchdog` leaves that setting unchanged."""

    __slots__ = ("nodes", "quorum", "results", "tickets", "watchdog")

    def __init__(self) -> None:
        self.quorum = ""
        self.watchdog = ""
        self.nodes: list[NodeModified] = []
        self.tickets: list[TicketModified] = []
        self.results: list[ResultInjected] = []

    def __bool__(self) -> bool:
        return bool(self.quorum or self.watchdog or self.nodes or self.tickets or self.results)


def parse_operation(spec: str) -> OperationFailure:
    """Read RESOURCE_TASK_INTERVAL@NODE=RC. Raises UsageError."""
    expected = "expected RESOURCE_TASK_INTERVAL@NODE=RC, for instance db_monitor_10000@alpha=7"
    key, at, rest = spec.partition("@")
    node, equals, rc = rest.rpartition("=")
    name, _, interval = key.rpartition("_")
    if not at or not equals or not node:
        raise UsageError(f"Invalid operation spec: {spec}: {expected}")
    if not is_number(rc) or int(rc) > 255:
        raise UsageError(f"Invalid operation spec: {spec}: the result '{rc}' is not a number from 0 to 255; {expected}")
    if not is_number(interval):
        raise UsageError(f"Invalid operation spec: {spec}: '{interval}' is not an interval in milliseconds; {expected}")
    resource, _, task = name.rpartition("_")
    if task in ("to", "from") and resource.endswith("_migrate"):
        resource, task = resource.removesuffix("_migrate"), f"migrate_{task}"
    if not resource or not task:
        raise UsageError(f"Invalid operation spec: {spec}: resource or task is missing; {expected}")
    return OperationFailure(resource, task, int(interval), node, int(rc))


def parse_flag(option: str, value: str) -> str:
    """Validate the boolean value of --quorum or --watchdog and return it unchanged. Raises UsageError."""
    if not is_true(value) and not is_false(value):
        raise UsageError(f"Option {option} has the value '{value}', expected 'true' or 'false' (or 1, 0, yes, no)")
    return value
