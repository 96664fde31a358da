"""A new authority for remote machines, while everything goes on.

Three changes, each made everywhere before the next: the machines trust it too, the members get its certificate, the
machines trust it alone. So all machines obey all members at any moment; wherever this ends, doing it again finishes it.

Machines keep their own certificates, and members the earlier authorities by which to verify them. Those keys are of no
use to whoever has them: a machine is known by its fingerprint.
"""

from __future__ import annotations

import socket
import ssl
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import msgspec

from cib.configuration import MachineAddress, nodes, remote_nodes, voters
from cib.document import Document
from crmd.remote_access.files import UnusableFile
from crmd.remote_access.machines import CERTIFICATE_ATTRIBUTE, fingerprint, member_context
from crmd.remote_messages import Here, Knock, Trust, Trusted
from host.joining.shared_authority import give_all
from ipc import exit_codes
from ipc.decoding import msgpack_decoder
from ipc.frames import FrameReader, FrameTooLarge, encode_frame
from manage.actions.remote_machines import successor
from manage.backend import Backend
from manage.ground.failure import Failure

AGAIN = "all members still reach all machines; enter it again when that is mended"
ANSWER_S = 10.0
AT_ONCE = 32
_ANSWER_BYTES_MAX = 1024
_decode_answer: Callable[[bytes], Here | Trusted] = msgpack_decoder(Here | Trusted)


@dataclass(frozen=True, slots=True)
class _Machine:
    name: str
    certificate: str
    address: MachineAddress | None


@dataclass(frozen=True, slots=True)
class LeftOut:
    """Who has only the old authority."""

    members: list[str]
    machines: list[str]


def rotate_authority(config: Path, backend: Backend, tell: Callable[[str], None], *, force: bool) -> LeftOut:
    """`force`: go on without members that are off and machines that don't answer. Raises Failure, ClientError."""
    document, state = backend.parsed(), backend.client().state()
    machines = _machines(document)
    if not machines:
        raise Failure(
            exit_codes.UNAVAILABLE, "the cluster has no remote node: 'crm cluster add --remote NAME' makes one"
        )
    if not state.quorate:
        raise Failure(exit_codes.TRY_AGAIN, "it takes quorum: members that can't be seen would lose their machines")
    off = sorted(set(voters(document)) - set(state.members))
    silent = _say_to_all(config, machines, Knock())
    if (off or silent) and not force:
        text = (
            "nothing was changed, as not all can be told; with -F it is done without them, and they have to join again"
        )
        raise Failure(exit_codes.UNAVAILABLE, text, (*(f"{name}: it is off" for name in off), *_lines(silent)))
    machines = [each for each in machines if each.name not in silent]

    authority, files = successor(config)
    _all_did(_say_to_all(config, machines, Trust(authority, alone=False)))
    tell(f"a new authority is known to {', '.join(each.name for each in machines) or 'no machine'}")
    _all_did(give_all(config, state.members, files))
    tell(f"its certificate is used by {', '.join(state.members)}")
    _all_did(_say_to_all(config, machines, Trust(authority, alone=True)))
    tell("the machines obey no other")
    return LeftOut(off, sorted(silent))


def _machines(document: Document) -> list[_Machine]:
    addresses = {name: each.address for name, each in remote_nodes(document).items()}
    return [
        _Machine(node.uname, node.attributes[CERTIFICATE_ATTRIBUTE], addresses.get(node.uname))
        for node in nodes(document)
        if node.kind == "remote" and CERTIFICATE_ATTRIBUTE in node.attributes
    ]


def _all_did(troubles: dict[str, str]) -> None:
    if troubles:
        raise Failure(exit_codes.ERROR, f"not all could change their certificates; {AGAIN}", _lines(troubles))


def _lines(troubles: dict[str, str]) -> tuple[str, ...]:
    return tuple(f"{name}: {trouble}" for name, trouble in troubles.items())


def _say_to_all(config: Path, machines: list[_Machine], message: Knock | Trust) -> dict[str, str]:
    """Why not, by the name of each that has not taken it."""
    try:
        context = member_context(config)
    except UnusableFile as error:
        raise Failure(exit_codes.CONFIG, str(error)) from None
    with ThreadPoolExecutor(AT_ONCE) as pool:
        troubles = pool.map(lambda each: _say(context, each, message), machines)
        return {each.name: trouble for each, trouble in zip(machines, troubles, strict=True) if trouble}


def _say(context: ssl.SSLContext, machine: _Machine, message: Knock | Trust) -> str:
    """On a link of its own, which claims nothing: the machine's owner is not disturbed."""
    if machine.address is None:
        return "it has no connection in the configuration"
    host, port = machine.address.host, machine.address.port
    frames = FrameReader(_ANSWER_BYTES_MAX)
    try:
        with socket.create_connection((host, port), ANSWER_S) as bare, context.wrap_socket(bare) as tls:
            if fingerprint(tls.getpeercert(binary_form=True) or b"") != machine.certificate:
                return f"another machine answers at {host} port {port}"
            tls.sendall(encode_frame(msgspec.msgpack.encode(message)))
            while data := tls.recv(_ANSWER_BYTES_MAX):
                for payload in frames.feed(data):
                    answer = _decode_answer(payload)
                    return ascii(answer.trouble) if isinstance(answer, Trusted) and answer.trouble else ""
    except (OSError, UnicodeError, OverflowError, FrameTooLarge, msgspec.DecodeError) as error:
        return f"this node gets no answer from {host} port {port} ({getattr(error, 'strerror', None) or error})"
    return "it ends the link without an answer: it is stopping, or of an earlier version"
