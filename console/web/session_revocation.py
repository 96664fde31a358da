"""Lists and revokes sessions and tokens across the cluster on behalf of a logged-in user."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Literal

import msgspec

from console.privileged.accounts import AccessRegister
from console.privileged.client import PrivilegedClient
from console.privileged.messages import Refused
from console.web.peer_console_client import Peers
from ipc import exit_codes
from ipc.tool_error import Failure

END = "/api/v1/access/end"
_RC = {"login": exit_codes.DISCONNECT, "rights": exit_codes.INSUFFICIENT_PRIVILEGES, "missing": exit_codes.NO_SUCH}


class Revocation(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A request to revoke a session or API token."""

    kind: Literal["session", "token"]
    name: str
    here: bool = False
    """Whether to revoke only on the receiving node, without forwarding the request."""


class AccountOperations:
    """The account operations available to one session."""

    def __init__(
        self,
        privileged: PrivilegedClient,
        peers: Peers,
        token: str,
        cookie: str,
        nodes: Callable[[], Awaitable[list[str]]],
        node: str,
    ) -> None:
        """Create the object through which a logged-in user lists and revokes sessions and API tokens.

        `token` identifies the user's own session. `nodes` is a function that returns all cluster nodes, and `node` is
        the local node's name.
        """
        self._privileged, self._peers, self._token, self._cookie = privileged, peers, token, cookie
        self._nodes, self._node = nodes, node

    async def register(self) -> AccessRegister:
        """Return the users and sessions that this user may see. Raises Failure."""
        found = await self._privileged.register(self._token)
        if isinstance(found, Refused):
            raise _failure(found)
        return await asyncio.to_thread(_read, found)

    async def prepare_wizard(self, wizard: str, values: dict[str, str]) -> bytes | None:
        """Return the JSON result of a wizard's checks, or None if this user may not run them. Raises Failure."""
        found = await self._privileged.prepare_wizard(self._token, wizard, values)
        if not isinstance(found, Refused):
            with open(found, "rb") as file:  # noqa: ASYNC230 (the file is in memory)
                return file.read()
        if found.reason != "rights":
            raise _failure(found)
        return None

    async def end(self, ending: Revocation) -> dict[str, str]:
        """Revoke a session or API token on this node and then on the other nodes.

        Return the error for each node that failed. Raises Failure.
        """
        refused = await self._privileged.end(self._token, ending.kind, ending.name)
        if refused is not None:
            raise _failure(refused)
        return {} if ending.here else await self.revoke_on_peers(ending)

    async def revoke_on_peers(self, ending: Revocation) -> dict[str, str]:
        """Forward a revocation to the other nodes, and return the error for each node that failed."""
        order = msgspec.json.encode(msgspec.structs.replace(ending, here=True))
        said = await self.ask_others(END, order)
        return {node: error.text for node, error in said.items() if error is not None}

    async def ask_others(self, path: str, order: bytes | None = None) -> dict[str, Failure | None]:
        """Send a request to every other node. Return each node's error, or None on success."""
        try:
            nodes = await self._nodes()
        except Failure:
            return {}  # The node list is unavailable.

        async def ask(node: str) -> Failure | None:
            try:
                await self._peers.ask(node, path, self._cookie, nodes, order)
            except Failure as error:
                return error
            return None

        others = [node for node in nodes if node != self._node]
        return dict(zip(others, await asyncio.gather(*map(ask, others)), strict=True))


def _failure(refused: Refused) -> Failure:
    return Failure(_RC.get(refused.reason, exit_codes.DISCONNECT), refused.text)


def _read(descriptor: int) -> AccessRegister:
    with open(descriptor, "rb") as file:
        return msgspec.json.decode(file.read(), type=AccessRegister)
