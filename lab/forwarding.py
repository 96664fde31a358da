"""Forwards connections from a listening socket of the host to a port inside a lab node.

usage: python -m lab.forwarding DESCRIPTOR PORT
"""

import asyncio
import socket
import sys
from contextlib import suppress

_CHUNK = 64 << 10


async def forward(listener: socket.socket, port: int) -> None:
    """Forward each connection on `listener` to `port` on the node's loopback address."""

    async def connected(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            inner_reader, inner_writer = await asyncio.open_connection("127.0.0.1", port)
            await asyncio.gather(_copy_stream(reader, inner_writer), _copy_stream(inner_reader, writer))
        writer.close()

    await (await asyncio.start_server(connected, sock=listener)).serve_forever()


async def _copy_stream(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(_CHUNK):
            writer.write(data)
            await writer.drain()
    writer.close()


if __name__ == "__main__":
    asyncio.run(forward(socket.socket(fileno=int(sys.argv[1])), int(sys.argv[2])))
