"""Those who see the same of the cluster: it is followed for whoever of them came last and is still logged in."""

from __future__ import annotations

import asyncio
import socket

from console.privileged.client import PrivilegedClient
from console.privileged.messages import Refused
from ipc import exit_codes
from manage.ground.failure import Failure

SESSIONS_MAX = 20


class Audience:
    """See `Connector`."""

    def __init__(self, privileged: PrivilegedClient) -> None:
        self._privileged = privileged
        self._sessions: dict[str, str] = {}
        """Each with its address, the newest last."""
        self._connected = ""
        """The session for which there is a connection, or was one."""
        self._somebody = asyncio.Event()

    def meet(self, token: str, address: str) -> None:
        """Somebody is here, and his session holds."""
        self._sessions.pop(token, None)
        self._sessions[token] = address
        for oldest in list(self._sessions)[:-SESSIONS_MAX]:
            del self._sessions[oldest]
        self._somebody.set()

    async def connect(self) -> socket.socket:
        """Waits while nobody is logged in. Raises Failure."""
        self._connected = ""
        while True:
            while self._sessions:
                token, address = next(reversed(self._sessions.items()))
                answer = await self._privileged.connect(token, address)
                if not isinstance(answer, Refused):
                    self._connected = token
                    return answer
                if answer.reason not in ("login", "ended"):
                    raise Failure(exit_codes.DISCONNECT, answer.text)
                self._sessions.pop(token, None)
            self._somebody.clear()
            await self._somebody.wait()

    async def has_left(self) -> bool:
        """Whether there was a connection, for somebody who is not logged in any more."""
        return bool(self._connected) and isinstance(await self._privileged.check(self._connected), Refused)
