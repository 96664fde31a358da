"""What root on this node is told: the addresses of the console, and one that lets him in once.

One line is asked, `status` or `open`, and one of JSON is the answer.
"""

from __future__ import annotations

import asyncio
import os
import socket
from collections.abc import Callable
from pathlib import Path

import msgspec

from ipc.credentials import peer_credentials
from ipc.modes import make_directory
from ipc.unix import Listener


class Console(msgspec.Struct, frozen=True):
    """A console that runs."""

    addresses: list[str]
    """By which browsers reach it: the one with the node's name first."""
    fingerprint: str
    """SHA-256 of its certificate."""
    word: str = ""
    """What lets a browser in once, behind /enter/."""


async def tell(listener: socket.socket, console: Callable[[], Console], new_word: Callable[[], str]) -> Listener:
    """Answer at the socket of `listen`."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            if peer_credentials(writer.get_extra_info("socket")).uid in (0, os.geteuid()):
                asked = (await asyncio.wait_for(reader.readline(), 5.0)).strip()
                found = console()
                if asked == b"open":
                    found = msgspec.structs.replace(found, word=new_word())
                writer.write(msgspec.json.encode(found) + b"\n")
                await writer.drain()
        except (OSError, ValueError, TimeoutError):
            pass  # whoever asked is gone, or asked nothing
        finally:
            writer.close()

    return await Listener.at(listener, answer)


def listen(path: Path) -> socket.socket:
    """A socket that only root can use. Raises OSError."""
    make_directory(path.parent, 0o755)
    path.unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    before = os.umask(0o177)
    try:
        listener.bind(str(path))
    finally:
        os.umask(before)
    return listener
