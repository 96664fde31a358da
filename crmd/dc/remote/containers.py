"""What runs in a bundle's container is a node of its own in the CIB, and a resource of the host for the executor.

There it is called `RESOURCE@NODE`, which no id of a configuration can be. So it joins, is recorded and is stopped with
all else that the host has. These functions translate; they are pure.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from msgspec.structs import replace

from crmd.peer_messages import CancelOrder, ForgetOrder, Order, ToMachine
from lrmd.messages import Finished, Operation, ResourceState, ResourceTable, inner_name, outer_name


@dataclass(slots=True)
class NodesPart:
    """What an executor has told of one node."""

    container: str = ""
    """The resource in which that is; empty for the executor's own node."""
    states: list[ResourceState] = field(default_factory=list)
    results: list[Finished] = field(default_factory=list)
    in_flight: list[Operation] = field(default_factory=list)

    def table(self, whole: ResourceTable | None) -> ResourceTable | None:
        """Its part of the table that was told, if any was."""
        return None if whole is None else replace(whole, resources=tuple(self.states))


def for_host(message: ToMachine, node: str, container: str) -> ToMachine:
    """What is said to a bundle's node, as its host's executor has to hear it."""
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
) -> dict[str, NodesPart]:
    """What an executor has told, for its own node first, then for each in a container."""
    parts = {host: NodesPart()}

    def part_of(resource: str, container: str) -> NodesPart:
        node = inner_name(resource)[1]
        if not node:
            return parts[host]
        part = parts.setdefault(node, NodesPart())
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
