"""A connection to the controller by which nothing can be changed, whatever its user may do and whoever has it."""

from __future__ import annotations

import asyncio
import socket
from contextlib import suppress

from crmd.messages import (
    AskClusterState,
    AskDisks,
    AskMessaging,
    AskOutline,
    CheckFencing,
    ClientRequest,
    Failed,
    FenceHistory,
    ListDivergences,
    QueryCib,
    QueryNode,
    QueryPrivate,
    ReadIncidents,
    ReadMetadata,
    Subscribe,
    WaitIdle,
)
from crmd.wire import MalformedClientMessage, decode_request, encode
from ipc import exit_codes, unix

_REFUSED = "this login is for looking only"


def only_reads(request: ClientRequest) -> bool:
    """Whether a request leaves the cluster as it is."""
    match request:
        case QueryCib() | QueryNode() | QueryPrivate() | Subscribe() | AskOutline() | ReadIncidents():
            return True
        case AskClusterState() | AskDisks() | AskMessaging() | ListDivergences() | ReadMetadata() | WaitIdle():
            return True
        case FenceHistory():
            return not request.cleanup
        case CheckFencing():
            return request.last  # else it keeps a device busy
    return False


async def pass_reading(outside: socket.socket, controller: socket.socket) -> None:
    """Stand between both until either ends; what would change something is answered here. Closes both."""
    near, far = await _connection(outside), await _connection(controller)
    passing = [asyncio.create_task(_pass_requests(near, far)), asyncio.create_task(_pass_answers(far, near))]
    try:
        await asyncio.wait(passing, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in passing:
            task.cancel()
        await asyncio.gather(*passing, return_exceptions=True)
        near.close()
        far.close()


async def _connection(connected: socket.socket) -> unix.Connection:
    return unix.Connection(*await asyncio.open_unix_connection(sock=connected))


async def _pass_requests(near: unix.Connection, far: unix.Connection) -> None:
    with suppress(MalformedClientMessage):  # then it ends
        while (payload := await near.receive()) is not None:
            request = decode_request(payload)
            if only_reads(request):
                far.send(payload)
                await far.drain()
            else:
                near.send(encode(Failed(request.id, exit_codes.INSUFFICIENT_PRIVILEGES, _REFUSED)))


async def _pass_answers(far: unix.Connection, near: unix.Connection) -> None:
    while (payload := await far.receive()) is not None:
        near.send(payload)
        await near.drain()
