"""The main loop of the privileged process, which supervises the web process.

It passes the listening socket and the TLS certificates to the web process, and restarts that process when it exits.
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
from console.privileged.certificate import (
    MADE,
    OWN,
    certificate,
    configured_addresses,
    generated_certificate,
    names_of_node,
)
from console.privileged.controller_connections import Connections
from console.privileged.logins import SessionManager
from console.privileged.request_handler import RequestHandler
from console.privileged.web_settings import InheritedDescriptors, WebSettings
from crmd.remote_access.credential_files import UnusableFile
from ipc import entry_points
from ipc.access.peer_credentials import peer_credentials
from ipc.files.descriptors import closing_descriptor
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.log.record import Note, render
from ipc.module_command import module_command
from ipc.system import syscalls
from ipc.transport.unix_sockets import Listener
from manage.access.certificates import InvalidCertificate, fingerprint, names_and_expiry

PRUNE_INTERVAL_S = 2.0
"""The interval between checks for connections whose session has ended."""
CERTIFICATE_S = 60.0
"""The interval between checks for a changed or expiring certificate."""
PAUSE_S = 1.0
"""The delay before the web process is restarted."""


class PrivilegedProcess:
    """The console process that runs as root.

    It holds the listening socket and the TLS certificate, and supervises the unprivileged web process.
    """

    def __init__(self, directories: NodeDirectories, listener: socket.socket, serving: WebSettings) -> None:
        """Set up the console's root process: load or create its keys, and open its control socket.

        Raises UnusableFile or OSError.
        """
        self._directories = directories
        self._listener = listener
        self._serving = serving
        self._people = SessionManager(directories.remote)
        self._connections = Connections(directories.crmd_socket)
        self._questions = RequestHandler(
            self._people, self._connections, directories, log_note, self._certificate_details
        )
        self._names = names_of_node(self._serving.node)
        self._trouble = ""
        """The last logged error about the certificate for other nodes."""
        self._pem, self._pem_for_nodes = self._certificates()
        self._people.make_key()
        self._memory = syscalls.memfd_create("orders")
        self._local = listen(directories.console_socket)

    def _certificates(self) -> tuple[bytes, bytes]:
        """Return two TLS certificates: one for browsers and one for the consoles of other nodes.

        They differ if the administrator has installed a certificate for browsers, because other nodes trust only the
        cluster's CA. Raises UnusableFile.
        """
        places = self._directories
        if (places.config / OWN).exists():
            names = [socket.gethostname(), self._serving.node]  # Other nodes check no address.
        else:
            names = list(dict.fromkeys([*self._names, *configured_addresses(places.cib)]))
        pem = certificate(places.config / OWN, places.state / MADE, places.remote, names)
        try:
            return pem, generated_certificate(places.state / MADE, places.remote, names)
        except UnusableFile as error:  # Only requests from other nodes depend on this certificate.
            if str(error) != self._trouble:
                log_note(
                    Note("warning", "console.certificate", f"Other nodes cannot authenticate this console: {error}")
                )
            self._trouble = str(error)
            return pem, pem

    async def run(self) -> None:
        """Run and restart the web process until cancelled."""
        await serve_control_socket(self._local, self._about, lambda: self._people.new_login_code(int(time.time())))
        looking = asyncio.create_task(self._prune_connections())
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

    def _certificate_details(self) -> Certificate | None:
        """Return the details of the current certificate for display."""
        try:
            names, ends = names_and_expiry(self._pem)
            own = (self._directories.config / OWN).exists()
            return Certificate(names, ends, fingerprint(self._pem), own)
        except InvalidCertificate:
            return None

    async def _prune_connections(self) -> None:
        while True:
            await asyncio.sleep(PRUNE_INTERVAL_S)
            self._connections.prune(self._people.may_stay)

    async def _serve(self) -> None:
        """Start the web process and serve its requests. Return when it exits or disconnects."""
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        sender, receiver = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        sender.setblocking(False)
        with ours, sender:
            with theirs, receiver:
                await asyncio.to_thread(self._needs_other_certificate)
                self._send_certificates(sender)
                process = await self._start(
                    InheritedDescriptors(theirs.fileno(), self._listener.fileno(), receiver.fileno(), self._memory)
                )
            work = [asyncio.create_task(self._questions.answer(ours)), asyncio.create_task(process.wait())]
            try:
                while not (await asyncio.wait(work, timeout=CERTIFICATE_S, return_when=asyncio.FIRST_COMPLETED))[0]:
                    if await asyncio.to_thread(self._needs_other_certificate):
                        try:
                            self._send_certificates(sender)
                        except OSError:
                            break
                log_note(Note("error", "console.ended", "The console's web process exited; restarting it"))
            finally:
                work[0].cancel()
                if process.returncode is None:
                    process.terminate()
                await process.wait()

    def _send_certificates(self, channel: socket.socket) -> None:
        with _in_memory(self._pem) as for_browsers, _in_memory(self._pem_for_nodes) as for_nodes:
            socket.send_fds(channel, [b"."], [for_browsers, for_nodes])

    async def _start(self, handed: InheritedDescriptors) -> asyncio.subprocess.Process:
        """Start the web process, which inherits only the file descriptors in `handed`.

        The web process drops its root privileges before it reads any network input.
        """
        command, environment = module_command(entry_points.CONSOLE_WEB_SERVER)
        return await asyncio.create_subprocess_exec(
            *command, *(msgspec.json.encode(each).decode() for each in (handed, self._serving)),
            pass_fds=msgspec.structs.astuple(handed),
            stdin=asyncio.subprocess.DEVNULL, env=environment, cwd="/",
        )  # fmt: skip

    def _needs_other_certificate(self) -> bool:
        """Reload the certificates and return whether they changed. An unusable certificate is logged and ignored."""
        try:
            self._names = names_of_node(self._serving.node)
            pem, for_nodes = self._certificates()
            shown = fingerprint(pem)
            covered, _ = names_and_expiry(pem)
        except (UnusableFile, InvalidCertificate, OSError) as error:
            log_note(
                Note(
                    "error",
                    "console.certificate",
                    f"Cannot load a new console certificate; keeping the old one: {error}",
                )
            )
            return False
        is_other = (pem, for_nodes) != (self._pem, self._pem_for_nodes)
        if is_other:
            text = f"Loading a new console certificate for {', '.join(covered) or 'this node'}"
            log_note(Note("notice", "console.certificate_changed", text, {"fingerprint": shown}))
        self._pem, self._pem_for_nodes = pem, for_nodes
        return is_other


@contextmanager
def _in_memory(pem: bytes) -> Iterator[int]:
    """Yield the descriptor of an anonymous in-memory file that contains `pem`."""
    with closing_descriptor(syscalls.memfd_create("certificate")) as descriptor:
        os.write(descriptor, pem)
        os.fchmod(descriptor, 0o444)
        yield descriptor


def log_note(note: Note) -> None:
    """Write a log record to the systemd journal."""
    sys.stderr.write(f"{render(note)}\n")
    sys.stderr.flush()


# The control socket, through which root gets the console's URLs and one-time login codes. The request is one line,
# `status` or `open`. The reply is one line of JSON.


class Console(msgspec.Struct, frozen=True):
    """The status of a running console, as reported on its control socket."""

    addresses: list[str]
    """The console's URLs, starting with the one that uses the host name."""
    fingerprint: str
    """The SHA-256 fingerprint of the certificate."""
    word: str = ""
    """The one-time login code, to be appended to /enter/."""


async def serve_control_socket(
    listener: socket.socket, console: Callable[[], Console], new_word: Callable[[], str]
) -> Listener:
    """Start serving `status` and `open` requests on the control socket."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            if peer_credentials(writer.get_extra_info("socket")).uid in (0, os.geteuid()):
                asked = (await asyncio.wait_for(reader.readline(), 5.0)).strip()
                found = console()
                if asked == b"open":
                    found = msgspec.structs.replace(found, word=new_word())
                writer.write(msgspec.json.encode(found) + b"\n")
                await writer.drain()
        except OSError, ValueError, TimeoutError:
            pass  # The client disconnected or sent no valid request.
        finally:
            writer.close()

    return await Listener.at(listener, answer)


def listen(path: Path) -> socket.socket:
    """Create the control socket, accessible only to its owner. Raises OSError."""
    make_directory(path.parent, 0o755)
    path.unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    before = os.umask(0o177)
    try:
        listener.bind(str(path))
    finally:
        os.umask(before)
    return listener
