"""The arbiter daemon authenticates requests and persists its vote before it replies."""

import io
from pathlib import Path

import msgspec
import pytest

from heartbeat.command import main
from heartbeat.config.authkeys import AuthKeys, Key
from heartbeat.crypto.datagram_auth import SALT_BYTES, DatagramOpener, DatagramSealer
from heartbeat.messages import Member
from heartbeat.network.pings import Pings
from heartbeat.tiebreak.arbiter_daemon import ArbiterServer, read_arbiter_state
from heartbeat.tiebreak.messages import ArbiterAnswer, Ask

KEY = Key(1, "sha256", b"a-secret")
KEYS = AuthKeys(KEY, {1: KEY})
ME = Member("a", 5)


class Node:
    """A node that asks, with its keys."""

    def __init__(self) -> None:
        self.sealer = DatagramSealer(KEYS, ME, bytes(SALT_BYTES))
        self.opener = DatagramOpener(KEYS)
        self.arbiter = 0
        self.sequence = 0

    def ask(self, served: ArbiterServer, sender: Member = ME) -> ArbiterAnswer | None:
        self.sequence += 1
        question = Ask(sender, self.sequence, self.arbiter, ("a", "b"), 3, 3, wants=True, holds=True, down=False)
        said = served.answer(self.sealer.seal(msgspec.msgpack.encode(question)), "test")
        if said is None:
            return None
        answer = msgspec.msgpack.decode(self.opener.open(said, "arbiter").payload, type=ArbiterAnswer)
        self.arbiter = answer.sender.generation
        return answer


def test_vote_is_persisted_across_restarts(tmp_path: Path) -> None:
    path, log, node = tmp_path / "arbiter.state", io.StringIO(), Node()
    served = ArbiterServer("third", path, KEYS, log)
    first, second = node.ask(served), node.ask(served)
    assert first is not None
    assert second is not None
    assert (first.holder, second.holder) == ("", "a"), (
        "the first question is for an arbiter that the node does not know"
    )
    assert read_arbiter_state(path).votes["a b"].holder == "a"
    assert "Granted the vote to a (cluster nodes: a b)" in log.getvalue()

    again = ArbiterServer("third", path, KEYS, log)
    assert read_arbiter_state(path).generation > first.sender.generation
    node.ask(again)
    answer = node.ask(again)
    assert answer is not None
    assert answer.holder == "a"


def test_spoofed_and_unauthenticated_requests_get_no_reply(tmp_path: Path) -> None:
    log, node = io.StringIO(), Node()
    served = ArbiterServer("third", tmp_path / "arbiter.state", KEYS, log)
    assert node.ask(served, sender=Member("b", 1)) is None
    assert served.answer(b"anything", "test") is None
    assert "signed by a claims to be from b" in log.getvalue()


def test_corrupt_state_file_is_reported_and_preserved(tmp_path: Path) -> None:
    path = tmp_path / "arbiter.state"
    path.write_text("{}")
    with pytest.raises(ValueError, match="the state file is corrupt"):
        ArbiterServer("third", path, KEYS, io.StringIO())
    assert path.read_text() == "{}"


def test_arbiter_unit_is_not_started_without_keys(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["arbiter", "--enable", "--config", str(tmp_path)]) == 6
    assert "copy it from a node of the cluster first" in capsys.readouterr().err


def test_local_address_is_not_evidence_of_connectivity() -> None:
    pings = Pings(("127.0.0.1",), 1000, 1000, lambda _note: None)
    assert not pings.has_external_address
    pings.close()
