"""`python -m crmd.remote_access.gate PORT NODE`: the TLS proxy between remote clients and the controller's socket.

A separate process keeps unauthenticated input and the cost of encryption away from the controller. It authenticates a
client, passes the user's name to the controller, and then relays bytes. A slow client causes back pressure, like a
local one. The process exits when its standard input closes.
"""

from __future__ import annotations

import asyncio
import os
import socket
import ssl
import sys
from collections.abc import Coroutine

import msgspec

from crmd.log import NoteLog
from crmd.messages import Failed
from crmd.remote_access.credential_files import USERS, UnusableFile, file_stamp, server_context, stamp, users_of
from crmd.remote_access.login_limits import AddressLimits, block_of
from crmd.remote_access.session import Authenticated, LoginRefused, PasswordCheck, Streams, hand_over, log_in, secure
from crmd.remote_access.users import RemoteUsers
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Level, Note
from ipc.log.rotation import follow_rotation
from ipc.node_options import CRL_FILE
from ipc.time_units import Milliseconds
from ipc.transport.framing import FrameTooLarge

ADDRESS_VARIABLE = "PACEKEEPER_REMOTE_ADDRESS"
"""The variable that sets the listening address. The default is all addresses."""
LOGIN_S = 10.0
"""The time allowed for the TLS handshake and the login together."""
RECHECK_S = 2.0
"""The interval for checking the files for changes, and for retrying a port that is in use."""
QUIET_AFTER_S = 60
"""The idle time before TCP keepalive probes begin."""
GONE_AFTER_S = 120
"""A connection is dropped if sent data stays unacknowledged for this long."""


class RemoteListener:
    """Listens on the remote administration port and serves its connections."""

    def __init__(self, directories: NodeDirectories, address: tuple[str, int], log: NoteLog) -> None:
        self._directories = directories
        self._address = address
        self._log = log
        self._notes = RateLimitedLog(log.note)
        self._limits = AddressLimits()
        self._check = PasswordCheck(os.urandom(32))
        self._context: ssl.SSLContext | None = None
        self._users = RemoteUsers({}, {})
        self._stamp: object = None
        self._crl_file = os.environ.get(CRL_FILE, "")
        self._crl_stamp: object = None
        self._trouble = ""
        self._inside: dict[asyncio.StreamWriter, Authenticated] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    async def run(self) -> None:
        """Accept clients whenever the certificates are valid and the port is available, until cancelled."""
        while True:
            self._reload_files()
            listener = self._listen() if self._context is not None else None
            if listener is not None:
                with listener:
                    accepting = asyncio.create_task(self._accept(listener))
                    try:
                        while self._context is not None:
                            await asyncio.sleep(RECHECK_S)
                            self._reload_files()
                    finally:
                        accepting.cancel()
            await asyncio.sleep(RECHECK_S)

    def _listen(self) -> socket.socket | None:
        host, port = self._address
        try:
            if host or not socket.has_dualstack_ipv6():
                family = socket.AF_INET6 if ":" in host else socket.AF_INET
                listener = socket.create_server((host, port), family=family)
            else:
                listener = socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
        except (OSError, OverflowError) as error:
            self._log_error(f"cannot listen on port {port}: {error}")
            return None
        listener.setblocking(False)
        self._trouble = ""
        self._note("notice", "remote.open", f"listening for remote clients on port {port}")
        return listener

    def _reload_files(self) -> None:
        """Reload changed certificates and users, and disconnect clients whose credentials are no longer valid."""
        directory = self._directories.remote
        now, crl_before = (stamp(directory), file_stamp(self._crl_file)), self._crl_stamp
        if now == (self._stamp, crl_before):
            return
        self._stamp, self._crl_stamp = now
        try:
            self._context, self._users = server_context(directory, self._crl_file), users_of(directory)
        except UnusableFile as error:
            self._context, self._users = None, RemoteUsers({}, {})
            self._log_error(str(error))
        if self._users.wrong_lines:
            lines = ", ".join(map(str, self._users.wrong_lines))
            self._note("warning", "remote.users", f"{directory / USERS}: ignoring invalid lines: {lines}")
        for writer, known in self._inside.items():
            if not self._may_stay(known, crl_before):
                self._note(
                    "notice",
                    "remote.ended",
                    f"disconnecting remote user {known.user}, whose credentials are no longer valid or must be "
                    "checked against a new certificate revocation list",
                )
                writer.transport.abort()

    def _may_stay(self, known: Authenticated, crl_stamp: object) -> bool:
        """Return whether a login is still valid. Only a new handshake can check a certificate against a new CRL."""
        return known.may_stay(self._users) and not (known.fingerprint and crl_stamp != self._crl_stamp)

    async def _accept(self, listener: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                accepted, address = await loop.sock_accept(listener)
            except OSError as error:  # no file descriptor is left, or the client was gone at once
                self._note("warning", "remote.not_taken", f"cannot accept a remote connection: {error.strerror}")
                await asyncio.sleep(0.1)
                continue
            task = asyncio.create_task(self._serve(accepted, str(address[0])))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _serve(self, accepted: socket.socket, address: str) -> None:
        """Serve one connection: apply the limits, authenticate the client and relay its requests."""
        self._reload_files()  # Let a newly added user log in without waiting for the next check.
        block, context, crl_stamp = block_of(address), self._context, self._crl_stamp
        reason = self._limits.connects(block) if context is not None else "the port is being closed"
        if context is None or reason:
            self._note("info", "remote.turned_away", f"rejected a connection from {address}: {reason}")
            accepted.close()
            return
        _enable_keepalive(accepted)
        outside: Streams | None = None
        known: Authenticated | None = None
        try:
            async with asyncio.timeout(LOGIN_S):
                outside = await secure(accepted, context)
                known = await log_in(outside, self._users, self._check, self._limits.wait_ms(block, _now()))
        except LoginRefused as error:
            self._limits.refused(block, _now())
            self._note("warning", "remote.refused", f"a login as {str(error)[:64]!r} from {address} was refused")
        except (OSError, EOFError, FrameTooLarge, msgspec.DecodeError) as error:
            self._note("info", "remote.no_login", f"{address} did not log in: {str(error) or 'timed out'}")
        finally:
            self._limits.leaves(block)
            if outside is None:
                accepted.close()
            elif known is None:
                outside.writer.close()
        if outside is None or known is None:
            return
        if not self._may_stay(known, crl_stamp):  # the files may have changed since the login began
            outside.writer.close()
        elif reason := self._limits.logged_in(block, known.user):
            outside.send(Failed(0, exit_codes.TRY_AGAIN, f"{reason}; close some connections and try again"))
            outside.writer.close()
            fields: dict[str, str | int | bool] = {"user": known.user, "address": address, "program": known.program}
            text = f"rejected a connection by {known.user} from {address}: {reason}"
            self._notes.log(known.user, Note("warning", "remote.no_room", text, fields))
        else:
            await self._serve_known(outside, known, address)

    async def _serve_known(self, outside: Streams, known: Authenticated, address: str) -> None:
        self._note("info", "remote.client", f"{known.user} logged in from {address}")
        self._inside[outside.writer] = known
        try:
            await hand_over(outside, known, address, self._directories.crmd_socket)
        except FrameTooLarge as error:
            self._note("warning", "remote.too_long", f"rejected a request by {known.user} from {address}: {error}")
        finally:
            del self._inside[outside.writer]
            self._limits.logged_out(known.user)
            outside.writer.close()

    def _log_error(self, text: str) -> None:
        """Log why remote clients cannot connect, unless the same error was just logged."""
        if text != self._trouble:
            self._note("error", "remote.closed", f"remote clients cannot connect: {text}")
        self._trouble = text

    def _note(self, level: Level, event: str, text: str) -> None:
        self._log.note(Note(level, event, text))


def _enable_keepalive(accepted: socket.socket) -> None:
    """Enable TCP keepalives, so that the kernel closes the connection to a dead peer."""
    accepted.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, QUIET_AFTER_S)
    accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, QUIET_AFTER_S // 4)
    accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, GONE_AFTER_S * 1000)


def _now() -> Milliseconds:
    return Milliseconds(int(asyncio.get_running_loop().time() * 1000))


async def _until_input_ends(work: Coroutine[None, None, None]) -> None:
    """Run `work` until standard input closes, which means that the parent process has exited."""
    reader = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    task = asyncio.create_task(work)
    end = asyncio.create_task(reader.read())
    await asyncio.wait((task, end), return_when=asyncio.FIRST_COMPLETED)
    if task.done():
        task.result()
    task.cancel()


def main(arguments: list[str]) -> int:
    """Run the remote administration proxy until standard input closes, and return the exit status."""
    follow_rotation()
    port, node = arguments
    log = NoteLog()
    log.configure(node, 0)
    address = (os.environ.get(ADDRESS_VARIABLE, ""), int(port))
    try:
        asyncio.run(_until_input_ends(RemoteListener(NodeDirectories.from_environment(), address, log).run()))
    finally:
        log.close()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
