"""Translates between bundle nodes in the CIB and resources in the executor of the container's host.

The executor knows a resource inside a container as `RESOURCE@NODE`, which is never a valid configuration ID. The
resource is therefore reported, recorded and stopped together with the host's other resources.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from msgspec.structs import replace

from crmd.peer_messages import CancelOrder, ForgetOrder, Order, ToMachine
from lrmd.messages import Finished, Operation, ResourceState, ResourceTable, inner_name, outer_name


@dataclass(slots=True)
class NodeReport:
    """The resource states and results that an executor reported for one node: its host or a bundle node on
    that host.
    """

    container: str = ""
    """The container resource of a bundle node, or empty for the host."""
    states: list[ResourceState] = field(default_factory=list)
    results: list[Finished] = field(default_factory=list)
    in_flight: list[Operation] = field(default_factory=list)

    def table(self, whole: ResourceTable | None) -> ResourceTable | None:
        """Return the resource states that the executor reported for this node, or None if it reported no
        states at all.
        """
        return None if whole is None else replace(whole, resources=tuple(self.states))


def for_host(message: ToMachine, node: str, container: str) -> ToMachine:
    """Translate a message for a bundle node into the message for its host's executor."""
    match message:
        case Order(stamp, operation):
            name, secrets_of = outer_name(operation.resource, node), operation.secrets_of or operation.resource
            return Order(stamp, replace(operation, resource=name, container=container, secrets_of=secrets_of))
        case CancelOrder() | ForgetOrder():
            return replace(message, resource=outer_name(message.resource, node))
        case _:
            return message


def by_node(
    host: str, table: ResourceTable | None, results: Iterable[Finished], in_flight: Iterable[Operation] = ()
) -> dict[str, NodeReport]:
    """Split the resource states and results from a host's executor by node: first the host, then its bundle nodes."""
    parts = {host: NodeReport()}

    def part_of(resource: str, container: str) -> NodeReport:
        node = inner_name(resource)[1]
        if not node:
            return parts[host]
        part = parts.setdefault(node, NodeReport())
        part.container = part.container or container
        return part

    for state in table.resources if table is not None else ():
        container = next((each.operation.container for each in state.history), "")
        part_of(state.resource, container).states.append(_state(state))
    for result in results:
        # An unrecorded result can outlive its container, so it is no evidence that the bundle node is on this host.
        is_current = table is not None and result.operation.container in table.active_order
        container = result.operation.container if is_current else ""
        part_of(result.operation.resource, container).results.append(_result(result))
    for operation in in_flight:
        part_of(operation.resource, operation.container).in_flight.append(_operation(operation))
    return parts


def _operation(operation: Operation) -> Operation:
    name, node = inner_name(operation.resource)
    return replace(operation, resource=name) if node else operation


def _result(result: Finished) -> Finished:
    operation = _operation(result.operation)
    return result if operation is result.operation else replace(result, operation=operation)


def _state(state: ResourceState) -> ResourceState:
    name, node = inner_name(state.resource)
    return replace(state, resource=name, history=tuple(map(_result, state.history))) if node else state
