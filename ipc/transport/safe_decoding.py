"""Decode untrusted JSON and MessagePack so that every failure raises `msgspec.DecodeError`.

msgspec itself raises RecursionError if an ignored field is nested about a thousand levels deep.
"""

from collections.abc import Callable
from typing import Any

import msgspec

_TOO_DEEP = "it is nested too deeply"


def from_json[T](data: bytes | str, kind: type[T]) -> T:
    """Decode JSON into the given type. Raises DecodeError."""
    try:
        return msgspec.json.decode(data, type=kind)
    except RecursionError:
        raise msgspec.DecodeError(_TOO_DEEP) from None


def from_msgpack[T](data: bytes, kind: type[T]) -> T:
    """Decode MessagePack into the given type. Raises DecodeError."""
    try:
        return msgspec.msgpack.decode(data, type=kind)
    except RecursionError:
        raise msgspec.DecodeError(_TOO_DEEP) from None


def msgpack_decoder(kind: Any) -> Callable[[bytes], Any]:  # noqa: ANN401 - also accepts unions
    """Return a reusable function that decodes MessagePack into a type or union, and raises DecodeError on failure."""
    decode = msgspec.msgpack.Decoder(kind).decode

    def decoded(data: bytes) -> object:
        try:
            return decode(data)
        except RecursionError:
            raise msgspec.DecodeError(_TOO_DEEP) from None

    return decoded
