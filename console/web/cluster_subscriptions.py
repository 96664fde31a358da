"""Manages one cluster subscription per user. The controller filters each by ACL, so no filtering happens here."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import time

from cib.access.acls import EXEMPT, Subject
from console.privileged.client import PrivilegedClient
from console.privileged.messages import LoggedIn, Refused
from console.web.live_status_feed import UserFeed
from console.web.peer_console_client import Peers
from console.web.request_context import RequestContext
from console.web.session_revocation import AccountOperations
from console.web.user_groups import Groups
from crmd.client import Client
from ipc import exit_codes
from ipc.tool_error import Failure
from ipc.transport.blocking_client import FramedSocket
from manage.cib_backend import Backend, LiveBackend
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.cluster_subscription import ClusterFeed
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.write_restrictions import RestrictedSnapshots
from manage.health import assessment

IDLE_S = 600.0
"""The idle time after which a subscription is closed."""
IDLE_CHECK_S = 60.0
COOKIE = "__Host-pk"
"""The name of the session cookie."""
_LOOKS_ONLY = "this session is read-only: select 'Allow changes' first"
_TOKEN_LOOKS_ONLY = "this token is read-only: create one with 'crm console token USER', without --look"
_RC = {
    "login": exit_codes.DISCONNECT,
    "ended": exit_codes.DISCONNECT,
    "wait": exit_codes.TRY_AGAIN,
    "cluster": exit_codes.DISCONNECT,
    "rights": exit_codes.INSUFFICIENT_PRIVILEGES,
    "missing": exit_codes.NO_SUCH,
}
"""Maps the privileged process's refusal reasons to exit codes."""


def cluster_nodes(snapshot: Snapshot) -> list[str]:
    """Return the cluster nodes that the user may see.

    Remote and guest nodes are excluded, because they cannot run a console. Raises Failure.
    """
    return [node.name for node in snapshot.brief_status.nodes if node.kind == "cluster"]


class ActionConnection(FramedSocket):
    """The controller connection used for one action."""

    def __init__(self, connected: socket.socket) -> None:
        super().__init__(connected)
        self._connected = connected

    def close(self) -> None:
        """Shut down and close the socket. Closing alone is not enough, because the privileged process also holds it."""
        with contextlib.suppress(OSError):
            self._connected.shutdown(socket.SHUT_RDWR)
        super().close()


class Subscriptions:
    """Manages the console's subscriptions to cluster updates.

    All browsers of one user share a subscription, and so do all users who are exempt from ACLs.
    """

    def __init__(self, node: str, privileged: PrivilegedClient, engine: PageThread, peers: Peers) -> None:
        self.node, self._privileged, self._engine = node, privileged, engine
        self._peers, self._groups = peers, Groups()
        self._sights: dict[str, tuple[UserFeed, asyncio.Task[None]]] = {}
        self._audiences: dict[str, SubscriberSessions] = {}

    async def request_context(self, known: LoggedIn, token: str, address: str) -> RequestContext:
        """Return the request context for a valid session, starting the user's subscription if necessary."""
        user, cookie = known.user, f"{COOKIE}={token}"
        subject = "" if user in EXEMPT else user
        if subject not in self._sights:
            self._audiences[subject] = SubscriberSessions(self._privileged)
            follower = ClusterFeed(self.node, self._audiences[subject], self._engine, assessment)
            self._sights[subject] = UserFeed(follower, self._engine), asyncio.create_task(follower.run())
        (sight, _), audience = self._sights[subject], self._audiences[subject]
        audience.add(token, address)
        sight.used_at = time.monotonic()
        await sight.follower.begin()

        async def still_holds() -> bool:
            holds = isinstance(await self._privileged.check(token), LoggedIn)
            if holds:
                audience.add(token, address)
            return holds

        async def connect() -> Backend:
            if known.looks_only:
                text = _TOKEN_LOOKS_ONLY if known.is_program else _LOOKS_ONLY
                raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, text)
            answer = await self._privileged.connect(token, address)
            if isinstance(answer, Refused):
                raise Failure(exit_codes.DISCONNECT, answer.text)
            return LiveBackend(client=Client(lambda: ActionConnection(answer)))

        async def read(kind: str, name: str) -> int:
            answer = await self._privileged.read(token, kind, name)
            if isinstance(answer, Refused):
                raise Failure(_RC[answer.reason], answer.text)
            return answer

        async def nodes() -> list[str]:
            return await self._engine.run(lambda: cluster_nodes(sight.watcher.overview()))

        async def ask(node: str, path: str) -> bytes:
            return await self._peers.ask(node, path, cookie, await nodes())

        groups = {} if user in EXEMPT else await self._groups.lookup([user])
        watcher = RestrictedSnapshots(
            sight.watcher, Subject(user, groups.get(user, ()), known.is_limited), looks_only=known.looks_only
        )
        return RequestContext(
            watcher, user, known.session, sight, connect=connect, still_holds=still_holds, logged_in_at=known.at,
            looks_only=known.looks_only, read=read, ask=ask,
            account=AccountOperations(self._privileged, self._peers, token, cookie, nodes, self.node),
        )  # fmt: skip

    async def end(self) -> None:
        """Close all subscriptions."""
        tasks = [task for _, task in self._sights.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def close_idle(self) -> None:
        """Periodically close idle subscriptions until cancelled."""
        while True:
            await asyncio.sleep(IDLE_CHECK_S)
            for subject, (sight, task) in list(self._sights.items()):
                if not sight.streams and time.monotonic() - sight.used_at > IDLE_S:
                    task.cancel()
                    del self._sights[subject], self._audiences[subject]


SESSIONS_MAX = 20


class SubscriberSessions:
    """The login sessions that share one subscription to cluster updates.

    The controller connection is opened with the most recent session that is still valid.
    """

    def __init__(self, privileged: PrivilegedClient) -> None:
        self._privileged = privileged
        self._sessions: dict[str, str] = {}
        """The client address of each session, most recent last."""
        self._connected = ""
        """The session used for the current or last connection."""
        self._somebody = asyncio.Event()

    def add(self, token: str, address: str) -> None:
        """Register a valid login session as the most recently used one, so that it is tried first for the next
        controller connection.
        """
        self._sessions.pop(token, None)
        self._sessions[token] = address
        for oldest in list(self._sessions)[:-SESSIONS_MAX]:
            del self._sessions[oldest]
        self._somebody.set()

    async def connect(self) -> socket.socket:
        """Connect to the controller on behalf of the most recent valid login session.

        If there is no valid session, wait for a login. Raises Failure.
        """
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
        """Return whether the login session that opened the last controller connection has ended."""
        return bool(self._connected) and isinstance(await self._privileged.check(self._connected), Refused)
