"""Sends CIB and state changes to subscribed clients. A slow subscriber skips changes and never delays others."""

import asyncio
from collections.abc import Callable
from typing import Protocol

from msgspec.structs import replace

from cib.access.user_permission_summary import Part
from cib.errors import CibError
from cib.requests import Request
from crmd.messages import CibChanged, CibContent, ClientReply, ClusterState, Failed

PART_PAUSE_S = 0.5
"""How long changes are batched for a restricted subscriber, whose filtered CIB is rebuilt for each update."""
BEHIND_BYTES_MAX = 8 * 1024 * 1024
"""The backlog, beyond the size of the CIB, above which updates pause until the subscriber has caught up."""


class LocalCib(Protocol):
    """Read access to the local CIB, with ACL filtering."""

    def read(self, query: Request, user: str) -> bytes:
        """Return the XML that matches a query, filtered by the user's ACLs, or raise `CibError`."""

    def limits(self, user: str) -> bool:
        """Return whether ACLs restrict the user."""

    def part(self, user: str) -> Part | None:
        """Return a summary of the objects that the user may write, for a user who may read only part of the CIB.

        Return None if the user may read the whole CIB.
        """

    def version(self) -> tuple[int, int, int]:
        """Version of the document."""


class Outlet(Protocol):
    """The send buffer of a subscriber's connection."""

    @property
    def queued_bytes(self) -> int:
        """The number of bytes that the subscriber has not read."""

    async def drain(self) -> None:
        """Wait until the send buffer is nearly empty."""


class ReadableCib:
    """The CIB filtered by one user's ACLs."""

    def __init__(self, replica: LocalCib, user: str) -> None:
        """Create one user's view of the CIB.

        `user` has the form `user:group,group`, and is empty for unrestricted access.
        """
        self._replica = replica
        self._user = user

    def is_part(self) -> bool:
        """Return whether ACLs currently restrict the user."""
        return self._replica.limits(self._user)

    def part(self) -> Part | None:
        """Return a summary of the objects that the user may write, for a user who may read only part of the CIB.

        Return None if the user may read the whole CIB.
        """
        return self._replica.part(self._user) if self.is_part() else None

    def document(self) -> tuple[bytes, tuple[int, int, int]]:
        """Return the readable XML and its version. Raise `CibError` if the user has no read access."""
        return self._replica.read(Request("query"), self._user), self._replica.version()


class Subscription:
    """One client's subscription to CIB and cluster state changes.

    A slow client may skip versions, but applying the messages in order always gives it a consistent CIB that existed in
    the cluster.
    """

    def __init__(
        self,
        number: int,
        connection: Outlet,
        send: Callable[[ClientReply], None],
        state: Callable[[int], ClusterState | Failed],
        view: ReadableCib,
        crowded: Callable[[], bool] = lambda: False,
    ) -> None:
        """Create a client's subscription to the cluster state and to `view`, the CIB as its user may read it.

        `crowded` returns whether the user has too many unread replies.
        """
        self._crowded = crowded
        self._number = number
        self._connection = connection
        self._send = send
        self._state = state
        self._view = view
        self._has_part = False
        """Whether the last CIB sent was filtered by ACLs."""
        self._due: asyncio.TimerHandle | None = None
        """The timer for sending the next filtered CIB."""
        self._ended = False
        self._document_bytes = 0
        self._catching_up: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Send the cluster state and the whole CIB. Raise `CibError` if the user has no read access."""
        document = self._view.document()
        self._send_state()
        self._send_document(document[0])

    def state_changed(self, state: ClusterState) -> None:
        """Send a new cluster state, unless the subscriber has fallen behind in reading earlier messages."""
        if self._keeps_up():
            self._send(replace(state, id=self._number))

    def patched(self, patch: Callable[[], bytes], version: tuple[int, int, int]) -> None:
        """Send a CIB patch to the subscriber, unless it has fallen behind in reading earlier messages.

        A user who is restricted by ACLs never receives patches, because they could reveal hidden data. That user
        receives the whole filtered CIB after a short delay.
        """
        if not self._keeps_up():
            return
        if self._has_part or self._view.is_part():
            if self._due is None:
                self._due = asyncio.get_running_loop().call_later(PART_PAUSE_S, self._send_part)
        else:
            self._send(CibChanged(self._number, patch(), version))

    def replaced(self) -> None:
        """Send the whole CIB again, unless the subscriber has fallen behind in reading earlier messages."""
        if self._keeps_up():
            self._resend_document()

    def end(self) -> None:
        """End the subscription after a disconnection or the loss of read access."""
        self._ended = True
        if self._catching_up is not None:
            self._catching_up.cancel()
        if self._due is not None:
            self._due.cancel()

    def _send_state(self) -> None:
        state = self._state(self._number)
        if isinstance(state, ClusterState):  # A starting controller has no state yet.
            self._send(state)

    def _send_part(self) -> None:
        self._due = None
        self.replaced()

    def _resend_document(self) -> None:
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
        """Wait for the subscriber to read its backlog, then send the whole CIB in place of the skipped patches."""
        await self._connection.drain()
        while self._crowded():  # noqa: ASYNC110 - the user's other connections have no drain event
            await asyncio.sleep(PART_PAUSE_S)
        self._catching_up = None
        self._send_state()
        self._resend_document()
