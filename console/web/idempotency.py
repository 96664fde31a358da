"""Requests that may be sent again: the same `Idempotency-Key` gets the same answer, and nothing is done twice.

A phone that has lost its line does not know whether its order arrived.
"""

from __future__ import annotations

import asyncio
import hashlib
import time
from dataclasses import dataclass, field

from starlette.exceptions import HTTPException
from starlette.types import ASGIApp, Message, Scope, Send

KEPT_S = 600.0
KEPT_BYTES_MAX = 16 << 20
"""Of all answers; the oldest are forgotten first."""
KEY_MAX = 255


@dataclass
class _Answer:
    """What was answered to one request. `asked`: a digest of that."""

    asked: bytes
    at: float
    messages: list[Message] = field(default_factory=list)
    size: int = 0
    done: asyncio.Event = field(default_factory=asyncio.Event)


class Idempotency:
    """Answers of the last minutes, by user and key."""

    def __init__(self) -> None:
        self._answers: dict[tuple[str, str], _Answer] = {}

    async def answer(self, user: str, key: str, body: bytes, application: ASGIApp, scope: Scope, send: Send) -> None:
        """Have the application answer, or say again what it did. Raises HTTPException."""
        if len(key) > KEY_MAX:
            raise HTTPException(400, f"Idempotency-Key: expected at most {KEY_MAX} characters, found {len(key)}")
        self._forget()
        asked = hashlib.sha256(f"{scope['method']} {scope['path']}\n".encode() + body).digest()
        known = self._answers.get((user, key))
        if known is None:
            await self._first((user, key), _Answer(asked, time.monotonic()), body, application, scope, send)
            return
        if known.asked != asked:
            raise HTTPException(422, "This Idempotency-Key was sent with another request before")
        await known.done.wait()
        if not known.messages:
            raise HTTPException(503, "The same request could not be answered just now: send it again")
        for message in known.messages:
            await send(message)

    async def _first(
        self, name: tuple[str, str], answer: _Answer, body: bytes, application: ASGIApp, scope: Scope, send: Send
    ) -> None:
        messages: list[Message] = []
        bodies = [body]

        async def receive() -> Message:
            if not bodies:
                await asyncio.Event().wait()  # that the browser is gone changes nothing: it asks again
            return {"type": "http.request", "body": bodies.pop(), "more_body": False}

        async def keep(message: Message) -> None:
            messages.append(dict(message))  # it is given headers on its way out
            await send(message)

        self._answers[name] = answer
        try:
            await application(scope, receive, keep)
            if _is_final(messages):
                answer.messages = messages
                answer.size = sum(len(message.get("body", b"")) for message in messages)
        finally:
            answer.done.set()
            if not answer.messages:
                del self._answers[name]

    def _forget(self) -> None:
        now, size = time.monotonic(), 0
        for name, answer in reversed(list(self._answers.items())):
            size += answer.size
            if answer.done.is_set() and (now - answer.at > KEPT_S or size > KEPT_BYTES_MAX):
                del self._answers[name]


def _is_final(messages: list[Message]) -> bool:
    """Whether sending it again would come to nothing else: it was not refused for the time being."""
    status = messages[0].get("status", 500) if messages else 500
    return status < 500 and status not in (408, 429)
