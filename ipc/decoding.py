"""Decoding what another user, another machine or a file gives: whatever is wrong with it is a `msgspec.DecodeError`.

msgspec itself raises RecursionError where a field that it passes over is nested a thousand deep.
"""

from collections.abc import Callable
from typing import Any, TypeVar

import msgspec

T = TypeVar("T")
_TOO_DEEP = "it is nested too deeply"


def from_json(data: bytes | str, kind: type[T]) -> T:
    """Raises DecodeError."""
    try:
        return msgspec.json.decode(data, type=kind)
    except RecursionError:
        raise msgspec.DecodeError(_TOO_DEEP) from None


def from_msgpack(data: bytes, kind: type[T]) -> T:
    """Raises DecodeError."""
    try:
        return msgspec.msgpack.decode(data, type=kind)
    except RecursionError:
        raise msgspec.DecodeError(_TOO_DEEP) from None


def msgpack_decoder(kind: Any) -> Callable[[bytes], Any]:  # noqa: ANN401 - a union is no type
    """For many messages of one kind, or of a union. What is returned raises DecodeError."""
    decode = msgspec.msgpack.Decoder(kind).decode

    def decoded(data: bytes) -> object:
        try:
            return decode(data)
        except RecursionError:
            raise msgspec.DecodeError(_TOO_DEEP) from None

    return decoded
