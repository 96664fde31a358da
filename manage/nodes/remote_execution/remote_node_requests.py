"""Sends one request to a remote or guest node, on a separate link that does not disturb its cluster connection."""

from __future__ import annotations

import socket
import time
from dataclasses import dataclass
lazy import ssl

import msgspec

from cib.configuration import MachineAddress, nodes, remote_nodes
from cib.document import Document
from crmd.remote_messages import Inspect, Knock, Trust
from ipc.size_limits import INSPECTION_BYTES_MAX
from ipc.transport.framing import FrameReader, FrameTooLarge, encode_frame
from ipc.transport.safe_decoding import msgpack_decoder
lazy from crmd.remote_access.remote_node_certificates import CERTIFICATE_ATTRIBUTE, fingerprint

CONNECT_S = 10.0
_ANSWER_BYTES_MAX = 2 * INSPECTION_BYTES_MAX


class NoAnswer(Exception):
    """A remote or guest node did not answer a request. The message gives the reason."""


@dataclass(frozen=True, slots=True)
class JoinedMachine:
    """A remote or guest node whose certificate is in the configuration."""

    name: str
    certificate: str
    address: MachineAddress | None


def joined_machines(document: Document) -> list[JoinedMachine]:
    """Return the remote and guest nodes that have joined the cluster."""
    addresses = {name: each.address for name, each in remote_nodes(document).items()}
    return [
        JoinedMachine(node.uname, node.attributes[CERTIFICATE_ATTRIBUTE], addresses.get(node.uname))
        for node in nodes(document)
        if node.kind == "remote" and CERTIFICATE_ATTRIBUTE in node.attributes
    ]


def ask_machine[Answer](
    context: ssl.SSLContext,
    machine: JoinedMachine,
    request: Knock | Trust | Inspect,
    expected: type[Answer],
    timeout_s: float = CONNECT_S,
) -> Answer:
    """Send a request to a remote or guest node and return its answer. Raises NoAnswer."""
    if machine.address is None:
        raise NoAnswer("the node has no connection resource")
    host, port = machine.address.host, machine.address.port
    frames = FrameReader(_ANSWER_BYTES_MAX)
    try:
        with socket.create_connection((host, port), CONNECT_S) as bare, context.wrap_socket(bare) as tls:
            if fingerprint(tls.getpeercert(binary_form=True) or b"") != machine.certificate:
                raise NoAnswer(
                    f"the machine at {host} port {port} presented a different certificate from the one "
                    "recorded for this remote node"
                )
            tls.sendall(encode_frame(msgspec.msgpack.encode(request)))
            deadline = time.monotonic() + timeout_s
            while (remaining_s := deadline - time.monotonic()) > 0:
                tls.settimeout(remaining_s)
                if not (data := tls.recv(_ANSWER_BYTES_MAX)):
                    raise NoAnswer("the node closed the connection without replying: it may be shutting down")
                for payload in frames.feed(data):
                    answer: Answer = msgpack_decoder(expected)(payload)
                    return answer
        reason = "timed out"
    except (OSError, UnicodeError, OverflowError, FrameTooLarge, msgspec.DecodeError) as error:
        reason = str(getattr(error, "strerror", None) or error)
    raise NoAnswer(f"no response from {host} port {port} ({reason})")
