"""The TCP server on a member that waits for an invited node to join."""

from __future__ import annotations

import contextlib
import fcntl
import os
import signal
import socket
import ssl
import syslog
import threading
import time
from collections.abc import Callable, Iterator

from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure, format_os_error
from ipc.version import VERSION, is_unsupported
from manage.cib_backend import LiveBackend
from manage.nodes.joining.connection import PORT_DEFAULT, JoinConnection, server_side
from manage.nodes.joining.invitation import Invitation, Kind
from manage.nodes.joining.inviting_node_session import JoinSession
from manage.nodes.joining.member_admission import MemberAdmission
from manage.nodes.joining.messages import PROTOCOL, Knock, Refused
from manage.nodes.joining.remote_node_admission import RemoteAdmission
from manage.nodes.joining.remote_node_session import RemoteJoinSession
from manage.nodes.joining.repeated_join import MembershipConfirmation
from manage.nodes.joining.token import SECRET_BYTES, JoinToken
from manage.procedures.cluster_lock import ClusterLock

PORTS = 16
"""The maximum number of open invitations. Each uses its own port."""
FIRST_MESSAGE_S = 10.0
"""The timeout for a client's first message."""
CONNECTIONS_MAX = 16
NOTES = "invitations"
_Session = JoinSession | RemoteJoinSession | MembershipConfirmation


class JoinListener:
    """Accepts and handles connections from machines that try to join the cluster with one invitation's token."""

    def __init__(self, directories: NodeDirectories, invitation: Invitation, context: ssl.SSLContext) -> None:
        self._directories = directories
        self._invitation = invitation
        self._context = context
        self._one = threading.Lock()
        self._strangers = threading.Semaphore(CONNECTIONS_MAX)

    def run(self, listener: socket.socket) -> str:
        """Accept connections until the invitation ends, and return the reason why it ended."""
        listener.settimeout(1.0)
        while not (reason := self._ended()):
            try:
                accepted, _ = listener.accept()
            except OSError:
                continue  # Timeout, or the client has already disconnected.
            if self._strangers.acquire(blocking=False):
                threading.Thread(target=self._receive, args=(accepted,), daemon=True).start()
            else:
                accepted.close()
        return reason

    def _ended(self) -> str:
        with self._one:
            return self._invitation.ended(time.monotonic())

    def _receive(self, accepted: socket.socket) -> None:
        try:
            accepted.settimeout(FIRST_MESSAGE_S)
            with contextlib.suppress(OSError, ValueError), self._context.wrap_socket(accepted, server_side=True) as tls:
                visitor = JoinConnection(tls)
                knock = visitor.receive(FIRST_MESSAGE_S)
                if isinstance(knock, Knock):
                    self._let_in(visitor, knock)
        finally:
            accepted.close()
            self._strangers.release()

    def _let_in(self, visitor: JoinConnection, knock: Knock) -> None:
        name = knock.machine.name
        with self._one:
            refusal = self._invitation.begin_attempt(knock.secret, name, time.monotonic())
        if refusal:
            _log(f"{name!r} ({visitor.address}) was refused: {refusal}")
            visitor.answer(Refused(refusal))
            return
        visit = self._visit(visitor, knock)
        try:
            if knock.protocol != PROTOCOL:
                visitor.answer(
                    Refused(
                        "this Pacekeeper version uses an incompatible join protocol. Install the same version "
                        "as on the cluster nodes"
                    )
                )
            elif is_unsupported(knock.machine.version):
                text = f"{knock.machine.name} runs version {knock.machine.version}. Install version {VERSION} first"
                visitor.answer(Refused(text))
            else:
                visit.run()
        except OSError as error:
            # Without an answer, the new machine would suspect its firewall.
            _log(f"{name} ({visitor.address}): {format_os_error(error)}")
            visitor.answer(Refused(f"the join failed on {local_node_name()}: {format_os_error(error)}"))
        except Failure as error:
            _log(f"{name} ({visitor.address}): {error.text}")
            visitor.answer(Refused(" ".join((error.text, *error.details))))
        finally:
            self._end(visit)
            _log(f"{name} ({visitor.address}) {'has joined' if visit.is_member else 'has not joined'}")

    def _visit(self, visitor: JoinConnection, knock: Knock) -> _Session:
        kind, name, machine = self._invitation.kind, self._invitation.remote_name, knock.machine
        if knock.proof:
            return MembershipConfirmation(self._directories, visitor, knock, name)
        if kind == "member":
            lock = ClusterLock(f"the join of {machine.name}")
            return JoinSession(MemberAdmission(self._directories), visitor, machine, self._admit, lock)
        cluster = RemoteAdmission(self._directories, LiveBackend(), name, visitor.address, guest=kind == "guest")
        return RemoteJoinSession(cluster, visitor, machine)

    def _end(self, visit: _Session) -> None:
        try:
            if isinstance(visit, JoinSession):
                visit.end()
        except Failure as error:
            _log(error.text)
        finally:
            with self._one:
                self._invitation.end_attempt(visit.is_member)

    def _admit(self) -> None:
        with self._one:
            self._invitation.admit()


def serve_invitation(
    directories: NodeDirectories, seconds: float, name: str, tell: Callable[[int, str], None], kind: Kind = "member"
) -> None:
    """Create an invitation to join the cluster, and accept join attempts for up to `seconds`.

    The callback `tell` receives the listening port and the join token. Raises Failure.
    """
    syslog.openlog("pacekeeper-join", syslog.LOG_PID, syslog.LOG_DAEMON)
    context, fingerprint = server_side(local_node_name())
    secret = os.urandom(SECRET_BYTES)
    with _listen() as listener:
        port = listener.getsockname()[1]
        with _pid_file(directories, port):
            invitation = Invitation(secret, time.monotonic() + seconds, name, kind)
            signal.signal(signal.SIGTERM, lambda *_: invitation.withdraw())
            tell(port, JoinToken(fingerprint, secret).text)
            _log(f"the invitation has ended: {JoinListener(directories, invitation, context).run(listener)}")


def _listen() -> socket.socket:
    """Listen on the first free invitation port. Raises Failure if there is none."""
    for port in range(PORT_DEFAULT, PORT_DEFAULT + PORTS):
        with contextlib.suppress(OSError):
            if socket.has_dualstack_ipv6():
                return socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
            return socket.create_server(("", port))
    text = f"no TCP port from {PORT_DEFAULT} to {PORT_DEFAULT + PORTS - 1} is free"
    raise Failure(exit_codes.UNAVAILABLE, f"{text}. Run 'crm cluster add --withdraw' to cancel unused invitations")


@contextlib.contextmanager
def _pid_file(directories: NodeDirectories, port: int) -> Iterator[None]:
    """Create and lock a PID file for the duration of a `with` block.

    It lets other commands find this process, which serves a join invitation.
    """
    path = directories.run / NOTES / str(port)
    make_directory(path.parent, 0o700)
    with path.open("w") as note:
        fcntl.flock(note, fcntl.LOCK_EX)
        note.write(str(os.getpid()))
        note.flush()
        try:
            yield
        finally:
            path.unlink(missing_ok=True)


def listener_pids(directories: NodeDirectories) -> list[int]:
    """Return the PIDs of the processes that serve open invitations."""
    found = []
    for path in sorted((directories.run / NOTES).glob("*")):
        with contextlib.suppress(OSError, ValueError), path.open() as note:
            try:
                fcntl.flock(note, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                found.append(int(note.read()))
    return found


def _log(text: str) -> None:
    syslog.syslog(syslog.LOG_NOTICE, text)
