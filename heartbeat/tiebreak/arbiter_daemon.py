"""The arbiter daemon, which `heartbeat arbiter` runs on a third machine.

It uses one UDP socket and one state file, needs no configuration except authkeys, and starts no other process.
"""

import os
import socket
import sys
import time
from pathlib import Path
from typing import TextIO

import msgspec

from heartbeat.config.authkeys import AuthKeys, read_authkeys
from heartbeat.config.links import UDP_PORT_DEFAULT
from heartbeat.crypto.datagram_auth import SALT_BYTES, DatagramOpener, DatagramRefused, DatagramSealer
from heartbeat.ip_addresses import canonical_address, is_link_local, with_port
from heartbeat.lock_file import take_lock
from heartbeat.messages import Member
from heartbeat.network.interfaces import family_of, socket_address
from heartbeat.network.rejected_packets import Refusals
from heartbeat.tiebreak.arbiter import Arbiter, CastingVote
from heartbeat.tiebreak.messages import Ask
from ipc.files.descriptors import sync_directory
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note, render
from ipc.system.boot_clock import boot_clock
from ipc.text.config_file_errors import render as render_problem
from ipc.transport.safe_decoding import from_json, msgpack_decoder
from ipc.version import VERSION

FAILED, NOT_CONFIGURED = 1, 6
_BYTES_MAX = 65_536
_PKTINFO_BYTES = 20
"""The size of struct in6_pktinfo: an IPv6 address and an interface index."""
_FILE = "arbiter.state"

_encode = msgspec.msgpack.Encoder().encode
_decode = msgpack_decoder(Ask)


class ArbiterState(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The arbiter's durable state, stored as JSON."""

    generation: int
    """A counter that increases each time the arbiter starts."""
    votes: dict[str, CastingVote] = {}


def read_arbiter_state(path: Path) -> ArbiterState:
    """Read the arbiter's state file, or return an initial state if there is none. Raises OSError or ValueError."""
    try:
        return from_json(path.read_bytes(), ArbiterState)
    except FileNotFoundError:
        return ArbiterState(0)
    except msgspec.MsgspecError as error:
        text = (
            f"{path}: the state file is corrupt ({error}). Remove the file, but only while both nodes are "
            "online and can reach each other"
        )
        raise ValueError(text) from error


def write_arbiter_state(path: Path, kept: ArbiterState) -> None:
    """Replace the arbiter's state file atomically and durably. Raises OSError."""
    new = path.with_suffix(".new")
    with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600), "wb") as file:
        file.write(msgspec.json.encode(kept))
        file.flush()
        os.fsync(file.fileno())
    new.replace(path)
    sync_directory(path.parent)


class ArbiterServer:
    """Answers the nodes' requests, writing each vote to disk before replying."""

    def __init__(self, name: str, path: Path, keys: AuthKeys, log: TextIO) -> None:
        """Create the arbiter server from its state file, and increment the start counter (generation) stored there.

        Raises OSError or ValueError if the file is unusable.
        """
        kept = read_arbiter_state(path)
        self._path = path
        # The file may have been restored, and the nodes reject a generation that was used before.
        self._kept = ArbiterState(max(kept.generation, int(time.time())) + 1, kept.votes)
        write_arbiter_state(path, self._kept)
        self._me = Member(name, self._kept.generation)
        self._arbiter = Arbiter(self._me, kept.votes, boot_clock())
        self._refusals = Refusals()
        self._log = log
        self._opener = DatagramOpener(keys)
        self._sealer = DatagramSealer(keys, self._me, os.urandom(SALT_BYTES))

    def set_keys(self, keys: AuthKeys) -> None:
        """Switch to new authentication keys."""
        self._opener.set_keys(keys)
        self._sealer.use(keys.active)

    def note(self, note: Note) -> None:
        """Write a log record."""
        self._log.write(render(note) + "\n")
        self._log.flush()

    def answer(self, data: bytes, source: str) -> bytes | None:
        """Return the reply to a datagram, or None. If the vote cannot be saved, raise OSError without replying."""
        try:
            opened = self._opener.open(data, "arbiter")
            ask = _decode(opened.payload)
            if ask.sender != opened.sender:
                raise DatagramRefused(f"a packet signed by {opened.sender.name} claims to be from {ask.sender.name}")
        except (DatagramRefused, msgspec.MsgspecError) as error:
            note = self._refusals.count(source, str(error), boot_clock())
            if note is not None:
                self.note(note)
            return None
        answer = self._arbiter.handle_request(ask, boot_clock())
        if self._arbiter.votes != self._kept.votes:
            before, self._kept = self._kept, ArbiterState(self._me.generation, dict(self._arbiter.votes))
            write_arbiter_state(self._path, self._kept)
            self._log_vote_changes(before)
        return None if answer is None else self._sealer.seal(_encode(msgspec.structs.replace(answer, version=VERSION)))

    def _log_vote_changes(self, before: ArbiterState) -> None:
        for pair, vote in self._kept.votes.items():
            if vote.holder == before.votes.get(pair, CastingVote()).holder:
                continue
            text = (
                f"Granted the vote to {vote.holder} (cluster nodes: {pair})"
                if vote.holder
                else (
                    "The arbiter's vote is no longer assigned to either node because the nodes have "
                    f"reconnected (cluster nodes: {pair})"
                )
            )
            self.note(Note("notice", "arbiter.vote", text, {"holder": vote.holder}))


def main(arguments: list[str]) -> int:
    """Run the arbiter until it is killed. Return an exit code on failure."""
    options = dict(zip(arguments[::2], arguments[1::2], strict=False))
    directories = NodeDirectories.from_environment()
    name = options.get("--node") or os.uname().nodename
    port, address = int(options.get("--port", UDP_PORT_DEFAULT)), options.get("--bind", "")
    keys_path = directories.config / "authkeys"
    read = read_authkeys(keys_path)
    for problem in read.problems:
        sys.stderr.write(render_problem(problem) + "\n")
    if read.keys is None:
        return NOT_CONFIGURED
    try:
        lock = take_lock(directories.run / "arbiter.lock")
        if lock is None:
            raise ValueError(f"another arbiter is already using the run directory {directories.run}")
        served = ArbiterServer(name, directories.state / _FILE, read.keys, sys.stderr)
        sock = _listen(address, port)
    except (OSError, ValueError) as error:
        sys.stderr.write(f"heartbeat arbiter: {error}\n")
        return FAILED
    served.note(Note("notice", "arbiter.ready", f"The arbiter {name} listens on UDP port {port}", {"port": port}))
    _serve(served, sock, keys_path)
    return FAILED


def _listen(address: str, port: int) -> socket.socket:
    """Bind a UDP socket to `address`, or to all IPv4 and IPv6 addresses if it is empty. Raises OSError."""
    if address or not socket.has_dualstack_ipv6():
        sock = socket.socket(family_of(address), socket.SOCK_DGRAM)
        sock.bind(socket_address(address, port))
        return sock
    sock = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
    sock.bind(("", port))
    return sock


def _reply_source(came: list[tuple[int, int, bytes]]) -> list[tuple[int, int, bytes]]:
    """Return the `sendmsg` ancillary data that makes a UDP reply come from the address to which the request was sent.

    Nodes reject replies from any other address. The outgoing interface is left to the routing table, unless the address
    is link-local.
    """
    return [
        (level, kind, data if is_link_local(socket.inet_ntop(socket.AF_INET6, data[:16])) else data[:16] + bytes(4))
        for level, kind, data in came
    ]


def _serve(served: ArbiterServer, sock: socket.socket, keys_path: Path) -> None:
    """Run the arbiter's request loop.

    The loop ends only if a vote cannot be written to disk. The process must then exit, because its state in memory no
    longer matches the saved state.
    """
    read_at = keys_path.stat().st_mtime_ns
    while True:
        data, came, _, source = sock.recvmsg(_BYTES_MAX, socket.CMSG_SPACE(_PKTINFO_BYTES))
        sender = canonical_address(source[0])
        try:
            changed_at = keys_path.stat().st_mtime_ns
        except OSError:
            changed_at = read_at
        if changed_at != read_at:
            read_at = changed_at
            keys = read_authkeys(keys_path).keys
            if keys is not None:
                served.set_keys(keys)
        try:
            answer = served.answer(data, with_port(sender, source[1]))
        except OSError as error:
            served.note(
                Note("critical", "arbiter.disk", f"Exiting because the arbiter's vote cannot be saved: {error}")
            )
            return
        if answer is not None:
            try:
                sock.sendmsg([answer], _reply_source(came), 0, source)
            except OSError as error:
                served.note(Note("warning", "arbiter.unsent", f"Cannot reply to {sender}: {error.strerror}"))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
