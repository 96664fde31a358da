"""Encodes and decodes lrmd messages as msgpack maps, whose `type` field is the message's class name."""

import msgspec

from lrmd.messages import ControllerToExecutor, ExecutorToController

_encoder = msgspec.msgpack.Encoder()
_from_controller: msgspec.msgpack.Decoder[ControllerToExecutor] = msgspec.msgpack.Decoder(ControllerToExecutor)
_from_executor: msgspec.msgpack.Decoder[ExecutorToController] = msgspec.msgpack.Decoder(ExecutorToController)


class MalformedExecutorMessage(ValueError):
    """A frame is not a valid lrmd message."""


def encode(message: ControllerToExecutor | ExecutorToController) -> bytes:
    """Encode a message as the payload of a frame."""
    return _encoder.encode(message)


def decode_from_controller(payload: bytes) -> ControllerToExecutor:
    """Decode a client's message. Raise `MalformedExecutorMessage` if it is invalid."""
    try:
        return _from_controller.decode(payload)
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedExecutorMessage(str(error)) from error


def decode_from_executor(payload: bytes) -> ExecutorToController:
    """Decode a message from the executor. Raise `MalformedExecutorMessage` if it is invalid."""
    try:
        return _from_executor.decode(payload)
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedExecutorMessage(str(error)) from error
