"""Serve `crmd.socket` on a remote node by forwarding tool requests to the owner, which authorises them.

A change of owner must not make an agent fail. Requests therefore wait for the next owner, and unanswered ones are
resent.
"""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Callable
from dataclasses import dataclass, field

from crmd.messages import ClientRequest, Failed, FromBundle, Subscribe, UpdateAttribute
from crmd.remote_messages import ToolBytes
from crmd.serving.listener import trusted_accounts
from crmd.serving.remote_node_channels import CHANNELS_MAX, REQUEST_BYTES_MAX, WAITING_MAX
from crmd.wire import MalformedClientMessage, decode_request, encode, number_of
from ipc import exit_codes
from ipc.access.permission_table import Privilege, describe_permitted_users, may
from ipc.transport import unix_sockets

HOLD_S = 15.0
"""How long requests wait for a new owner after the previous one was lost."""


@dataclass(slots=True)
class _Tool:
    connection: unix_sockets.Connection
    unanswered: dict[int, ClientRequest] = field(default_factory=dict)
    watches: bool = False
    """Whether the tool has a subscription with the current owner. A subscription cannot move to another owner."""
    origin: FromBundle | None = None
    """The bundle that the tool acts for, which is sent to each owner before any request."""


class ToolRelay:
    """Forwards requests from command-line tools on a remote node to the cluster member that runs the node's connection.

    If another member takes over the connection, all unanswered requests are sent to it again.
    """

    def __init__(self) -> None:
        self._tools: dict[int, _Tool] = {}
        self._channels = itertools.count(1)
        self._room = asyncio.Semaphore(CHANNELS_MAX // 2)
        """Limits tools to half of the owner's channels, because the owner frees a channel with some delay."""
        self._owner: Callable[[ToolBytes], None] | None = None
        self._holding: asyncio.TimerHandle | None = None

    def owner_changed(self, owner: Callable[[ToolBytes], None] | None) -> None:
        """Resend the unanswered requests of command-line tools to `owner`, the cluster node now connected to this
        remote node.

        If no cluster node is connected, `owner` is None and the requests stay queued.
        """
        if self._owner is not None:
            for tool in self._tools.values():
                self._owner_lost(tool)
        if self._holding is not None:
            self._holding.cancel()
        self._owner = owner
        self._holding = None if owner else asyncio.get_running_loop().call_later(HOLD_S, self.give_up)
        for channel, tool in self._tools.items():
            for request in filter(None, (tool.origin, *tool.unanswered.values())):
                self._pass_on(channel, tool, request)

    def give_up(self) -> None:
        """Stop waiting for a cluster member to connect, and fail all pending tool requests."""
        if self._holding is not None:
            self._holding.cancel()
        self._holding = None
        for tool in self._tools.values():
            for number in list(tool.unanswered):
                _fail(tool, number, exit_codes.DISCONNECT, _NO_OWNER)

    def answered(self, said: ToolBytes) -> None:
        """Forward a message from the connected cluster member to a local command-line tool."""
        tool = self._tools.get(said.channel)
        if tool is not None and said.payload:
            tool.unanswered.pop(number_of(said.payload), None)
            tool.connection.send(said.payload)
        elif tool is not None:
            tool.connection.close()

    async def serve(self, connection: unix_sockets.Connection) -> None:
        """Relay the requests of one local command-line tool to the cluster, until the tool disconnects."""
        if not await _is_permitted(connection):
            connection.set_frame_limit(REQUEST_BYTES_MAX)
            text = f"on a remote node, only {describe_permitted_users(Privilege.ACT_FOR)} may use the cluster tools"
            if (payload := await connection.receive()) is not None:
                connection.send(encode(Failed(number_of(payload), exit_codes.INSUFFICIENT_PRIVILEGES, text)))
            return
        async with self._room:
            channel = next(self._channels)
            tool = self._tools[channel] = _Tool(connection)
            try:
                while (payload := await connection.receive()) is not None:
                    self._on_request(channel, tool, payload)
            finally:
                del self._tools[channel]
                if self._owner is not None:
                    self._owner(ToolBytes(channel, b""))

    def _on_request(self, channel: int, tool: _Tool, payload: bytes) -> None:
        try:
            request = decode_request(payload)
        except MalformedClientMessage as error:
            _fail(tool, error.id, exit_codes.PROTOCOL, f"malformed request: {error}")
            return
        if len(payload) > REQUEST_BYTES_MAX:
            text = "the request is too large to send from a remote node; run the command on a cluster member"
            _fail(tool, request.id, exit_codes.INSUFFICIENT_PRIVILEGES, text)
        elif isinstance(request, FromBundle):
            tool.origin = tool.origin or request
            self._pass_on(channel, tool, request)
        elif len(tool.unanswered) >= WAITING_MAX:
            _fail(tool, request.id, exit_codes.TRY_AGAIN, "too many requests are pending; wait for their replies first")
        elif self._owner is None and self._holding is None:
            _fail(tool, request.id, exit_codes.DISCONNECT, _NO_OWNER)
        else:
            tool.unanswered[request.id] = request
            self._pass_on(channel, tool, request)

    def _pass_on(self, channel: int, tool: _Tool, request: ClientRequest) -> None:
        if self._owner is not None:
            tool.watches |= isinstance(request, Subscribe)
            self._owner(ToolBytes(channel, encode(request)))

    def _owner_lost(self, tool: _Tool) -> None:
        for request in list(tool.unanswered.values()):
            if isinstance(request, UpdateAttribute) and (request.value or "").startswith("value+"):
                text = "the connection to the cluster was lost; the attribute may or may not have been incremented"
                _fail(tool, request.id, exit_codes.TIMEOUT, text)
        if tool.watches:
            tool.unanswered.clear()
            tool.connection.close()


_NO_OWNER = "no cluster node is connected to this machine; run 'crm status' on a cluster node to find out why"


async def _is_permitted(connection: unix_sockets.Connection) -> bool:
    """Return whether the connecting user may run cluster tools on this remote node.

    The `hacluster` account is looked up in a separate thread, because the lookup may block.
    """
    return may(connection.who, Privilege.ACT_FOR) or connection.peer.uid in await asyncio.to_thread(trusted_accounts)


def _fail(tool: _Tool, number: int, rc: int, text: str) -> None:
    tool.unanswered.pop(number, None)
    tool.connection.send(encode(Failed(number, rc, text)))
