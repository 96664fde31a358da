"""Validates the messages from a remote node, which is not trusted because it may be compromised.

Accepted messages reach the DC and the CIB, so they must be ones that a genuine executor could have sent.
"""

from __future__ import annotations

import re
from collections.abc import Callable

import msgspec

from crmd.peer_messages import OrderDone, RemoteState, Results, Rival
from crmd.remote_messages import MachineToMember, Owned, ToolBytes
from ipc.size_limits import MIB
from ipc.transport.safe_decoding import msgpack_decoder
from lrmd.messages import ERROR_LINE_LENGTH, ERROR_LINES_MAX, AgentName, Finished, Operation, ResourceState

RemoteNodeMessage = MachineToMember | ToolBytes

FRAME_BYTES_MAX = 16 * MIB
"""The maximum message size, which is enough for the state of several thousand resources."""
TEXT_MAX = 8192
_NUMBER_MAX = 1 << 53
_NAME = re.compile(r"[\w][\w.:-]{0,1023}")
_PARAMETER = re.compile(r"[^\x00-\x1f\ufffe\uffff]{0,1024}")
_NOT_IN_XML = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]")

_decode: Callable[[bytes], RemoteNodeMessage] = msgpack_decoder(RemoteNodeMessage)


def decode_from_machine(payload: bytes) -> RemoteNodeMessage:
    """Decode and validate a remote node's message. Raise `ValueError` or `msgspec.DecodeError` if it is invalid."""
    message = _decode(payload)
    match message:
        case RemoteState(table=table):
            _check_numbers(message.life, message.number)
            _check_resource_names(*table.active_order)
            for result in message.unrecorded:
                _check_result(result)
            for operation in message.in_flight:
                _check_operation(operation)
            for resource in table.resources:
                _check_resource(resource)
        case Results():
            if message.fencing is not None:
                raise ValueError("a remote node cannot report fencing operations")
            for result in message.results:
                _check_result(result)
        case OrderDone():
            _check_texts(message.key)
            return msgspec.structs.replace(message, reason=_tidy(message.reason))
        case Owned(reason):
            return Owned(_tidy(reason))
        case Rival(member):
            _check_names(member)
    return message


def _check_resource(state: ResourceState) -> None:
    _check_resource_names(state.resource)
    _check_agent(state.agent)
    _check_numbers(*(each.call_id for each in state.recurring), *(each.last_exit_code for each in state.recurring))
    for result in state.history:
        _check_result(result)
    for operation in (*state.in_flight, *(each.operation for each in state.recurring)):
        _check_operation(operation)


def _check_agent(agent: AgentName) -> None:
    if (agent.provider, agent.type) == ("pacemaker", "remote"):
        raise ValueError("a remote node cannot hold a connection to another remote node")
    _check_texts(agent.standard, agent.provider, agent.type)


def _check_result(result: Finished) -> None:
    _check_operation(result.operation)
    _check_numbers(result.call_id, result.exit_code, result.started_at, result.changed_at)
    _check_numbers(result.exec_ms, result.queue_ms)
    if max(len(result.exit_reason), len(result.output)) > 8 * TEXT_MAX:
        raise ValueError("the output of an operation result is too long")
    lines = result.error_lines or ()
    if len(lines) > ERROR_LINES_MAX or any(len(line) > ERROR_LINE_LENGTH for line in lines):
        raise ValueError("the error output of a result is too long")
    if (traits := result.traits) is not None:
        _check_texts(*(traits.restart_parameters or ()), *traits.private_parameters, result.advice or "")


def _check_operation(operation: Operation) -> None:
    _check_agent(operation.agent)
    _check_resource_names(operation.resource)
    _check_names(operation.action)
    _check_numbers(operation.interval_ms, operation.timeout_ms, operation.start_delay_ms)
    _check_texts(operation.transition_key, operation.container)
    for values in (operation.parameters, operation.meta):
        if not all(map(_PARAMETER.fullmatch, values)) or any(map(_NOT_IN_XML.search, values.values())):
            raise ValueError("an operation has an invalid parameter name or value")


def _check_resource_names(*names: str) -> None:
    """Validate resource names, allowing the form RESOURCE@NODE for resources in bundles."""
    _check_names(*(part for name in names for part in name.split("@", 1)))


def _check_names(*names: str) -> None:
    if not all(map(_NAME.fullmatch, names)):
        raise ValueError("invalid resource, node or action name")


def _check_texts(*texts: str) -> None:
    if any(len(text) > TEXT_MAX or _NOT_IN_XML.search(text) for text in texts):
        raise ValueError("a text field is too long or contains control characters")


def _check_numbers(*numbers: int) -> None:
    if any(abs(number) > _NUMBER_MAX for number in numbers):
        raise ValueError("a numeric field is out of range")


def _tidy(text: str) -> str:
    return " ".join(_NOT_IN_XML.sub("?", text[:TEXT_MAX]).split())
