"""Reads request bodies with size and time limits."""

from __future__ import annotations

import asyncio
from urllib.parse import parse_qsl

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request

from ipc.transport.safe_decoding import from_json

READ_S = 10.0
FORM_BYTES_MAX = 64 << 10


async def body_of(request: Request, most: int) -> bytes:
    """Read a request body of at most `most` bytes. Raise HTTPException if it is too large or too slow."""
    found = bytearray()
    try:
        async with asyncio.timeout(READ_S):
            async for part in request.stream():
                found += part
                if len(found) > most:
                    raise HTTPException(413, f"The request body exceeds the limit of {most} bytes")
    except TimeoutError:
        raise HTTPException(408, f"The request took longer than {READ_S:g} s") from None
    return bytes(found)


def decode_json[Body](body: bytes | str, kind: type[Body]) -> Body:
    """Decode a JSON request body. Raises HTTPException."""
    try:
        return from_json(body, kind)
    except msgspec.MsgspecError as error:
        raise HTTPException(400, f"Invalid request body: {error}") from None


async def form_of(request: Request, most: int = FORM_BYTES_MAX) -> dict[str, str]:
    """Parse a submitted form, keeping the last value of each field. Raises HTTPException."""
    kind = request.headers.get("content-type", "").partition(";")[0].strip()
    if kind != "application/x-www-form-urlencoded":
        raise HTTPException(415, f"Unsupported content type '{kind}': expected application/x-www-form-urlencoded")
    body = await body_of(request, most)
    try:
        return dict(parse_qsl(body.decode(), keep_blank_values=True, max_num_fields=1000))
    except ValueError as error:
        raise HTTPException(400, f"Invalid form data: {error}") from None
