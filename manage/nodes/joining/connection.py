"""The TLS connection between a new machine and the inviting node.

Each invitation has its own certificate. The join token contains its fingerprint, which the new machine verifies before
it sends any data.
"""

from __future__ import annotations

import os
import select
import socket
import ssl
from collections.abc import Callable

import msgspec

from heartbeat.ip_addresses import canonical_address, on_device
from ipc.files.descriptors import closing_descriptor
from ipc.system import syscalls
from ipc.transport.blocking_client import FramedSocket, Unreachable
from ipc.transport.safe_decoding import msgpack_decoder
from manage.access.certificates import issue_internal_certificate, make_ca
from manage.nodes.joining.messages import FILES_BYTES_MAX, KNOCK_BYTES_MAX, Busy, FromInviting, FromNew, Refused
from manage.nodes.joining.token import JoinToken, fingerprint_of

PORT_DEFAULT = 9899
CONNECT_S, ANSWER_S = 10.0, 60.0
_encode = msgspec.msgpack.Encoder().encode
_decode_from_new: Callable[[bytes], FromNew] = msgpack_decoder(FromNew)
_decode_from_inviting: Callable[[bytes], FromInviting] = msgpack_decoder(FromInviting)


class NotTrusted(Exception):
    """The server's certificate does not match the join token."""


class JoinRefused(Exception):
    """The inviting node rejected the join. The message gives the reason."""


class ClusterBusy(JoinRefused):
    """The join must wait for another change to the cluster, and can be retried. The message describes that change."""


class JoinConnection:
    """The server side of a `crm cluster join` connection, used by the cluster node that issued the invitation."""

    def __init__(self, connected: ssl.SSLSocket) -> None:
        self._socket = connected
        self._frames = FramedSocket(connected, KNOCK_BYTES_MAX)
        self.address = canonical_address(connected.getpeername()[0])

    def receive(self, timeout_s: float) -> FromNew:
        """Receive the new machine's next message. Raises OSError, or ValueError for an invalid message."""
        self._frames.set_timeout(timeout_s)
        return _decode_from_new(self._frames.receive())

    def answer(self, message: FromInviting) -> None:
        """Send a reply to the new machine. Raises OSError."""
        self._frames.send(_encode(message))

    def has_left(self, wait_s: float) -> bool:
        """Wait up to `wait_s`, and return whether the new machine disconnected or sent unexpected data."""
        return bool(select.select([self._socket], [], [], wait_s)[0])


class InviterConnection:
    """The client side of a `crm cluster join` connection, used by the new machine to talk to the inviting node.

    It is a context manager.
    """

    def __init__(self, connected: ssl.SSLSocket) -> None:
        self._frames = FramedSocket(connected, FILES_BYTES_MAX)
        address, _, *of_ipv6 = connected.getpeername()
        self.address = on_device(address, socket.if_indextoname(of_ipv6[1])) if any(of_ipv6[1:]) else str(address)
        """The inviting node's address, including its IPv6 zone if there is one."""

    def ask[Answer](self, message: FromNew, kind: type[Answer], timeout_s: float = ANSWER_S) -> Answer:
        """Send a request and return the reply. Raises the same exceptions as `receive`."""
        self.send(message)
        return self.receive(kind, timeout_s)

    def send(self, message: FromNew) -> None:
        """Send a message to the inviting node. Raises OSError."""
        self._frames.send(_encode(message))

    def receive[Answer](self, kind: type[Answer], timeout_s: float = ANSWER_S) -> Answer:
        """Receive a reply of the given type. Raises `JoinRefused`, OSError, or ValueError for an invalid message."""
        self._frames.set_timeout(timeout_s)
        answer = _decode_from_inviting(self._frames.receive())
        if isinstance(answer, Refused):
            raise JoinRefused(answer.text)
        if isinstance(answer, Busy):
            raise ClusterBusy(answer.holder)
        if not isinstance(answer, kind):
            raise Unreachable(
                f"unexpected reply {type(answer).__name__} from the inviting node; expected {kind.__name__}"
            )
        return answer

    def __enter__(self) -> InviterConnection:
        return self

    def __exit__(self, *_: object) -> None:
        self._frames.close()


def server_side(name: str) -> tuple[ssl.SSLContext, bytes]:
    """Create the TLS context and certificate fingerprint for an invitation. The key is never written to disk."""
    pem = issue_internal_certificate(*make_ca("Pacekeeper invitation"), name, server=True)
    with closing_descriptor(syscalls.memfd_create("certificate")) as held:
        os.write(held, pem)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.num_tickets = 0
        context.load_cert_chain(f"/proc/self/fd/{held}")
    return context, fingerprint_of(ssl.PEM_cert_to_DER_cert(pem[pem.index(b"-----BEGIN CERT") :].decode("ascii")))


def connect(address: str, port: int, token: JoinToken) -> InviterConnection:
    """Connect to the node that issued a token. Raises OSError, or NotTrusted if its certificate does not match."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # The fingerprint is checked below.
    bare = socket.create_connection((address, port), CONNECT_S)
    try:
        secured = context.wrap_socket(bare)
    except BaseException:
        bare.close()
        raise
    if fingerprint_of(secured.getpeercert(binary_form=True) or b"") != token.fingerprint:
        secured.close()
        raise NotTrusted(
            f"the server at {address}, port {port}, did not issue this token. Use the exact command that "
            "'crm cluster add' printed"
        )
    return InviterConnection(secured)
