"""Encodes and decodes client API messages, which are MessagePack maps whose `type` is the class name."""

import msgspec

from crmd.messages import ClientReply, ClientRequest

_encoder = msgspec.msgpack.Encoder()
_requests: msgspec.msgpack.Decoder[ClientRequest] = msgspec.msgpack.Decoder(ClientRequest)
_replies: msgspec.msgpack.Decoder[ClientReply] = msgspec.msgpack.Decoder(ClientReply)


class _Numbered(msgspec.Struct):
    """Decodes only a request's ID, so that an invalid request can still be answered."""

    id: int = 0


_numbered = msgspec.msgpack.Decoder(_Numbered)


class MalformedClientMessage(ValueError):
    """Raised if a frame is not a valid client API message. `id` is its request ID, or 0 if that is unreadable."""

    def __init__(self, text: str, number: int) -> None:
        super().__init__(text)
        self.id = number


def encode(message: ClientRequest | ClientReply) -> bytes:
    """Encode a message as the payload of a frame."""
    return _encoder.encode(message)


def decode_request(payload: bytes) -> ClientRequest:
    """Decode a client's request, or raise `MalformedClientMessage`."""
    try:
        return _requests.decode(payload)
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedClientMessage(str(error), number_of(payload)) from error


def decode_reply(payload: bytes) -> ClientReply:
    """Decode the controller's reply, or raise `MalformedClientMessage`."""
    try:
        return _replies.decode(payload)
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedClientMessage(str(error), number_of(payload)) from error


def number_of(payload: bytes) -> int:
    """Return the request ID in a payload, or 0 if it cannot be decoded."""
    try:
        return _numbered.decode(payload).id
    except msgspec.DecodeError, RecursionError:
        return 0
