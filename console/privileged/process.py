"""The process that has rights, and the one that has none and answers browsers.

The first opens the port and gives it away; it starts the other one again when that ends, or needs another certificate.
"""

from __future__ import annotations

import asyncio
import os
import socket
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from console.privileged.accounts import Certificate
from console.privileged.certificate import MADE, OWN, certificate, configured_addresses, made_certificate, names_of_node
from console.privileged.connections import Connections
from console.privileged.logins import People
from console.privileged.questions import SocketQuestions
from console.privileged.serving import Handed, Serving
from crmd.remote_access.files import UnusableFile
from ipc.credentials import peer_credentials
from ipc.directories import NodeDirectories
from ipc.modes import make_directory
from ipc.module_command import module_command
from ipc.note import Note, render
from ipc.unix import Listener
from manage.certificates import NotSigned, fingerprint, names_and_end

LOOK_S = 2.0
"""How often it is looked at who may stay,"""
CERTIFICATE_S = 60.0
"""and whether the certificate is still the right one."""
PAUSE_S = 1.0
"""Before the other process is started again."""
_SERVICE = "console.service"


class PrivilegedProcess:
    """Owns the port, the certificate, and the process without rights."""

    def __init__(self, directories: NodeDirectories, listener: socket.socket, serving: Serving) -> None:
        """Raises UnusableFile where there is no certificate and none can be made, and OSError."""
        self._directories = directories
        self._listener = listener
        self._serving = serving
        self._people = People(directories.remote)
        self._connections = Connections(directories.crmd_socket)
        self._questions = SocketQuestions(self._people, self._connections, directories, say, self._shown)
        self._names = names_of_node(self._serving.node)
        self._trouble = ""
        """What was said last of the certificate for other nodes."""
        self._pem, self._pem_for_nodes = self._certificates()
        self._people.make_key()
        self._memory = os.memfd_create("orders")
        self._local = listen(directories.console_socket)

    def _certificates(self) -> tuple[bytes, bytes]:
        """What browsers see, and what other nodes see, who trust the cluster's CA alone. Raises UnusableFile."""
        places = self._directories
        if (places.config / OWN).exists():
            names = [socket.gethostname(), self._serving.node]  # Other nodes check no address.
        else:
            names = list(dict.fromkeys([*self._names, *configured_addresses(places.cib)]))
        pem = certificate(places.config / OWN, places.state / MADE, places.remote, names)
        try:
            return pem, made_certificate(places.state / MADE, places.remote, names)
        except UnusableFile as error:  # without it all goes on, but for what other nodes ask
            if str(error) != self._trouble:
                say(Note("warning", "console.certificate", f"other nodes can't know this one: {error}"))
            self._trouble = str(error)
            return pem, pem

    async def run(self) -> None:
        """Until cancelled."""
        await tell(self._local, self._about, lambda: self._people.new_word(int(time.time())))
        looking = asyncio.create_task(self._look())
        try:
            while True:
                await self._serve()
                self._connections.end_all()
                await asyncio.sleep(PAUSE_S)
        finally:
            looking.cancel()
            self._local.close()

    def _about(self) -> Console:
        port = self._listener.getsockname()[1]
        hosts = [f"[{name}]" if ":" in name else name for name in self._names if name != "localhost"]
        return Console([f"https://{host}:{port}" for host in hosts], fingerprint(self._pem))

    def _shown(self) -> Certificate | None:
        """What browsers see now, for people."""
        try:
            names, ends = names_and_end(self._pem)
            own = (self._directories.config / OWN).exists()
            return Certificate(names, ends, fingerprint(self._pem), own)
        except NotSigned:
            return None

    async def _look(self) -> None:
        while True:
            await asyncio.sleep(LOOK_S)
            self._connections.look(self._people.may_stay)

    async def _serve(self) -> None:
        """One life of the other process: until it ends, stops asking, or needs another certificate."""
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with ours:
            with theirs, _in_memory(self._pem) as pem, _in_memory(self._pem_for_nodes) as other:
                process = await self._start(Handed(theirs.fileno(), self._listener.fileno(), pem, other, self._memory))
            work = [asyncio.create_task(self._questions.answer(ours)), asyncio.create_task(process.wait())]
            try:
                while not await asyncio.to_thread(self._needs_other_certificate):
                    if (await asyncio.wait(work, timeout=CERTIFICATE_S, return_when=asyncio.FIRST_COMPLETED))[0]:
                        say(Note("error", "console.ended", "what serves the pages has ended, and is started again"))
                        break
            finally:
                work[0].cancel()
                if process.returncode is None:
                    process.terminate()
                await process.wait()

    async def _start(self, handed: Handed) -> asyncio.subprocess.Process:
        """It gets nothing but these descriptors, and gives up all rights before it reads anything from outside."""
        command, environment = module_command(_SERVICE)
        return await asyncio.create_subprocess_exec(
            *command, *(msgspec.json.encode(each).decode() for each in (handed, self._serving)),
            pass_fds=msgspec.structs.astuple(handed),
            stdin=asyncio.subprocess.DEVNULL, env=environment, cwd="/",
        )  # fmt: skip

    def _needs_other_certificate(self) -> bool:
        """Whether it was renewed or replaced. One that can't be used changes nothing."""
        try:
            self._names = names_of_node(self._serving.node)
            pem, for_nodes = self._certificates()
            shown = fingerprint(pem)
            covered, _ = names_and_end(pem)
        except (UnusableFile, NotSigned, OSError) as error:
            say(Note("error", "console.certificate", f"the console goes on with its old certificate: {error}"))
            return False
        is_other = (pem, for_nodes) != (self._pem, self._pem_for_nodes)
        if is_other:
            text = f"Restarting the console to load a new certificate for {', '.join(covered) or 'this node'}"
            say(Note("notice", "console.certificate_changed", text, {"fingerprint": shown}))
        self._pem, self._pem_for_nodes = pem, for_nodes
        return is_other


@contextmanager
def _in_memory(pem: bytes) -> Iterator[int]:
    """A file that only this process and those that are given it have."""
    descriptor = os.memfd_create("certificate")
    try:
        os.write(descriptor, pem)
        os.fchmod(descriptor, 0o444)
        yield descriptor
    finally:
        os.close(descriptor)


def say(note: Note) -> None:
    """Write a line to the journal."""
    sys.stderr.write(f"{render(note)}\n")
    sys.stderr.flush()


# What root on this node is told: the addresses of the console, and one that lets him in once.
#
# One line is asked, `status` or `open`, and one of JSON is the answer.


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
