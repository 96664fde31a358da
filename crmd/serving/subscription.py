"""What a tool that watches the CIB is sent; one that does not read is left behind and delays nobody."""

import asyncio
from collections.abc import Callable
from typing import Protocol

from msgspec.structs import replace

from cib.access.own_rights import Part
from cib.errors import CibError
from cib.requests import Request
from crmd.messages import CibChanged, CibContent, ClientReply, ClusterState, Failed

PART_PAUSE_S = 0.5
"""How long changes are collected for a watcher who may read only a part, which is made anew each time."""
BEHIND_BYTES_MAX = 8 * 1024 * 1024
"""So much may wait for a watcher beside the document that it was sent; then it gets no more until it has read that."""


class LocalCib(Protocol):
    """What this node has of the CIB."""

    def read(self, query: Request, user: str) -> bytes:
        """XML of what a query finds, as far as the user may read it. Raises CibError."""

    def limits(self, user: str) -> bool:
        """Whether access lists hold for the user."""

    def part(self, user: str) -> Part | None:
        """What goes with the document where they may hide something from him."""

    def version(self) -> tuple[int, int, int]:
        """Version of the document."""


class Outlet(Protocol):
    """The connection of a watcher."""

    @property
    def queued_bytes(self) -> int:
        """How much waits for him to read it."""

    async def drain(self) -> None:
        """Wait until that is little."""


class ReadableCib:
    """The CIB as far as one user may read it."""

    def __init__(self, replica: LocalCib, user: str) -> None:
        """`user`: as `cib.access.lists.Subject` writes it; empty for those who may read everything."""
        self._replica = replica
        self._user = user

    def is_part(self) -> bool:
        """Say whether access lists hold for the user now."""
        return self._replica.limits(self._user)

    def part(self) -> Part | None:
        """Return what goes with the document where they may hide something from him."""
        return self._replica.part(self._user) if self.is_part() else None

    def document(self) -> tuple[bytes, tuple[int, int, int]]:
        """Return the XML and its version. Raises CibError where the user may read nothing."""
        return self._replica.read(Request("query"), self._user), self._replica.version()


class Subscription:
    """One watch. Invariant: what was sent, in order, always leads to a document that the cluster had."""

    def __init__(
        self,
        number: int,
        connection: Outlet,
        send: Callable[[ClientReply], None],
        state: Callable[[int], ClusterState | Failed],
        view: ReadableCib,
        crowded: Callable[[], bool] = lambda: False,
    ) -> None:
        """`state` and `view` tell what holds now; `crowded`, whether too much waits for this user elsewhere."""
        self._crowded = crowded
        self._number = number
        self._connection = connection
        self._send = send
        self._state = state
        self._view = view
        self._has_part = False
        """Whether the document that was sent last is only what the user may read."""
        self._due: asyncio.TimerHandle | None = None
        """When the next such document is sent."""
        self._ended = False
        self._document_bytes = 0
        self._catching_up: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Send the state and the whole document. Raises CibError where the user may read nothing of it."""
        document = self._view.document()
        self._send_state()
        self._send_document(document[0])

    def state_changed(self, state: ClusterState) -> None:
        """The controller's state is another one."""
        if self._keeps_up():
            self._send(replace(state, id=self._number))

    def patched(self, patch: Callable[[], bytes], version: tuple[int, int, int]) -> None:
        """The document changed.

        A patch tells also of what the user may not read: in its place the readable part is sent, but not each time.
        """
        if not self._keeps_up():
            return
        if self._has_part or self._view.is_part():
            if self._due is None:
                self._due = asyncio.get_running_loop().call_later(PART_PAUSE_S, self._send_part)
        else:
            self._send(CibChanged(self._number, patch(), version))

    def replaced(self) -> None:
        """The document is another one."""
        if self._keeps_up():
            self._send_anew()

    def end(self) -> None:
        """The connection is gone, or the user may read nothing any more."""
        self._ended = True
        if self._catching_up is not None:
            self._catching_up.cancel()
        if self._due is not None:
            self._due.cancel()

    def _send_state(self) -> None:
        state = self._state(self._number)
        if isinstance(state, ClusterState):  # a controller that begins has none yet
            self._send(state)

    def _send_part(self) -> None:
        self._due = None
        self.replaced()

    def _send_anew(self) -> None:
        try:
            xml, version = self._view.document()
        except CibError as error:
            self._send(Failed(self._number, error.rc, error.text, error.details))
            self.end()
            return
        self._send(CibChanged(self._number, b"", version))
        self._send_document(xml)

    def _send_document(self, xml: bytes) -> None:
        self._has_part = self._view.is_part()
        self._document_bytes = len(xml)
        self._send(CibContent(self._number, xml, self._view.part()))

    def _keeps_up(self) -> bool:
        if self._ended:
            return False
        behind = self._connection.queued_bytes > self._document_bytes + BEHIND_BYTES_MAX
        if self._catching_up is None and (behind or self._crowded()):
            self._catching_up = asyncio.create_task(self._catch_up())
        return self._catching_up is None

    async def _catch_up(self) -> None:
        """Once all was read that waits, the whole document takes the place of the patches that were left out."""
        await self._connection.drain()
        while self._crowded():  # noqa: ASYNC110 - of other connections nobody tells when they are read
            await asyncio.sleep(PART_PAUSE_S)
        self._catching_up = None
        self._send_state()
        self._send_anew()
