"""Authentication of datagrams and streams. Forged, modified and replayed messages are rejected."""

import random

import pytest

from heartbeat.config.authkeys import METHODS, AuthKeys, Key, Method
from heartbeat.crypto.datagram_auth import (
    WINDOW,
    DatagramOpener,
    DatagramRefused,
    DatagramSealer,
    DuplicateDatagram,
    ReplayWindow,
)
from heartbeat.crypto.message_auth import BadSeal, derive_seal
from heartbeat.crypto.stream_auth import HandshakeFailed, StreamHandshake, StreamSeals
from heartbeat.messages import Member
from heartbeat.network.rejected_packets import LOG_INTERVAL_MS, Refusals
from ipc.time_units import Milliseconds

SECRET = b"an-example-secret"
REAL_METHODS: tuple[Method, ...] = ("md5", "sha1", "sha256", "aes256-gcm")
ALICE, BOB = Member("alice", 7), Member("bob", 3)
SALT, OTHER_SALT = b"s" * 16, b"t" * 16


def keys(method: Method = "sha1", secret: bytes = SECRET, number: int = 1) -> AuthKeys:
    key = Key(number, method, secret)
    return AuthKeys(key, {number: key})


@pytest.mark.parametrize("method", METHODS)
def test_message_verifies_only_in_its_original_context(method: Method) -> None:
    seal = derive_seal(Key(1, method, SECRET), b"here")
    sealed = seal.seal(5, b"header", b"payload")
    assert seal.open(5, b"header", sealed) == b"payload"
    for sequence, header in ((6, b"header"), (5, b"headex")):
        with pytest.raises(BadSeal):
            seal.open(sequence, header, sealed)
    with pytest.raises(BadSeal):
        derive_seal(Key(1, method, SECRET), b"there").open(5, b"header", sealed)


@pytest.mark.parametrize("method", METHODS)
def test_modified_or_truncated_message_is_rejected(method: Method) -> None:
    seal = derive_seal(Key(1, method, SECRET), b"here")
    sealed = seal.seal(1, b"", b"payload")
    for bit in range(len(sealed) * 8):
        changed = bytearray(sealed)
        changed[bit // 8] ^= 1 << bit % 8
        with pytest.raises(BadSeal):
            seal.open(1, b"", bytes(changed))
    for length in range(len(sealed)):
        with pytest.raises(BadSeal):
            seal.open(1, b"", sealed[:length])


@pytest.mark.parametrize("method", REAL_METHODS)
def test_wrong_secret_is_rejected(method: Method) -> None:
    sealed = derive_seal(Key(1, method, SECRET), b"here").seal(1, b"", b"payload")
    with pytest.raises(BadSeal):
        derive_seal(Key(1, method, b"another"), b"here").open(1, b"", sealed)


def test_only_aes_hides_the_payload() -> None:
    payload = b"heartbeat"
    assert payload in derive_seal(Key(1, "sha256", SECRET), b"").seal(1, b"", payload)
    assert payload not in derive_seal(Key(1, "aes256-gcm", SECRET), b"").seal(1, b"", payload)


@pytest.mark.parametrize("method", METHODS)
def test_datagram_is_accepted_once_per_link(method: Method) -> None:
    sealer, opener = DatagramSealer(keys(method), ALICE, SALT), DatagramOpener(keys(method))
    data = sealer.seal(b"hello")
    first = opener.open(data, "eth0")
    assert (first.sender, first.payload, first.repeated) == (ALICE, b"hello", False)
    assert opener.open(data, "eth1").repeated
    for link in ("eth0", "eth1"):
        with pytest.raises(DuplicateDatagram, match="duplicate or outdated packet"):
            opener.open(data, link)


def test_datagrams_may_overtake_each_other_within_the_window() -> None:
    sealer, opener = DatagramSealer(keys(), ALICE, SALT), DatagramOpener(keys())
    datagrams = [sealer.seal(b"%d" % number) for number in range(WINDOW + 2)]
    order = datagrams[2:]
    random.Random(1).shuffle(order)
    assert all(not opener.open(data, "eth0").repeated for data in order)
    with pytest.raises(DatagramRefused, match="duplicate or outdated packet") as refusal:
        opener.open(datagrams[1], "eth0")
    assert refusal.type is DatagramRefused


def test_earlier_incarnation_is_rejected_after_a_later_one() -> None:
    opener = DatagramOpener(keys())
    old, new = DatagramSealer(keys(), Member("alice", 7), SALT), DatagramSealer(keys(), Member("alice", 8), OTHER_SALT)
    recorded = old.seal(b"old")
    assert opener.open(new.seal(b"new"), "eth0").sender.generation == 8
    with pytest.raises(DatagramRefused, match="last restarted"):
        opener.open(recorded, "eth0")


def test_second_incarnation_with_the_same_generation_is_rejected() -> None:
    opener = DatagramOpener(keys())
    opener.open(DatagramSealer(keys(), ALICE, SALT).seal(b"x"), "eth0")
    with pytest.raises(DatagramRefused, match="same generation"):
        opener.open(DatagramSealer(keys(), ALICE, OTHER_SALT).seal(b"x"), "eth0")


def test_incarnations_never_share_a_key_even_if_the_generation_is_lost() -> None:
    one = DatagramSealer(keys("aes256-gcm"), ALICE, SALT).seal(b"payload")
    other = DatagramSealer(keys("aes256-gcm"), ALICE, OTHER_SALT).seal(b"payload")
    assert one[-23:] != other[-23:]


@pytest.mark.parametrize("method", REAL_METHODS)
def test_unauthenticated_sender_changes_no_state(method: Method) -> None:
    opener = DatagramOpener(keys(method))
    with pytest.raises(DatagramRefused):
        opener.open(DatagramSealer(keys(method, b"guess"), Member("alice", 999), SALT).seal(b"x"), "eth0")
    assert opener.open(DatagramSealer(keys(method), ALICE, SALT).seal(b"x"), "eth0").sender == ALICE


def test_only_keys_in_authkeys_are_accepted() -> None:
    old, new = Key(1, "sha1", b"old"), Key(2, "sha256", b"new")
    both = AuthKeys(old, {1: old, 2: new})
    data = DatagramSealer(AuthKeys(new, {2: new}), ALICE, SALT).seal(b"x")
    assert DatagramOpener(both).open(data, "eth0").payload == b"x"
    with pytest.raises(DatagramRefused, match="key 2, which is not in authkeys"):
        DatagramOpener(AuthKeys(old, {1: old})).open(data, "eth0")


@pytest.mark.parametrize("seed", range(20))
def test_arbitrary_bytes_are_refused(seed: int) -> None:
    choice = random.Random(seed)
    opener = DatagramOpener(keys())
    real = DatagramSealer(keys(), ALICE, SALT).seal(b"payload")
    for _ in range(50):
        data = bytearray(real[: choice.randrange(len(real))]) + bytearray(choice.randbytes(choice.randrange(60)))
        with pytest.raises(DatagramRefused):
            opener.open(bytes(data), "eth0")


def test_replay_window_accepts_each_number_once_in_any_order() -> None:
    numbers = list(range(1, WINDOW + 1))
    random.Random(2).shuffle(numbers)
    window = ReplayWindow()
    assert all(window.accept(number) for number in numbers)
    assert not any(window.accept(number) for number in [*numbers, 0, -5])
    assert window.accept(10 * WINDOW)
    assert not window.accept(9 * WINDOW)
    assert window.accept(9 * WINDOW + 1)


def shake(connector_keys: AuthKeys, acceptor_keys: AuthKeys) -> tuple[StreamSeals, StreamSeals]:
    connector = StreamHandshake(connector_keys, ALICE, b"1" * 32, expected="bob")
    acceptor = StreamHandshake(acceptor_keys, BOB, b"2" * 32, expected=None)
    proof_of_acceptor = acceptor.receive_hello(connector.hello)
    proof_of_connector = connector.receive_hello(acceptor.hello)
    seals = connector.verify_proof(proof_of_acceptor), acceptor.verify_proof(proof_of_connector)
    assert (connector.peer, acceptor.peer) == (BOB, ALICE)
    return seals


@pytest.mark.parametrize("method", METHODS)
def test_two_nodes_with_the_secret_get_a_stream_in_strict_order(method: Method) -> None:
    alice, bob = shake(keys(method), keys(method))
    frames = [alice.seal(b"%d" % number) for number in range(3)]
    assert [bob.open(frame) for frame in frames[:2]] == [b"0", b"1"]
    with pytest.raises(BadSeal):
        bob.open(frames[1])
    assert bob.open(frames[2]) == b"2"
    with pytest.raises(BadSeal):
        alice.open(frames[0])


@pytest.mark.parametrize("method", REAL_METHODS)
def test_handshake_fails_without_the_secret(method: Method) -> None:
    with pytest.raises(HandshakeFailed, match="does not have the cluster's key"):
        shake(keys(method, b"guess"), keys(method))


def test_replayed_handshake_is_rejected() -> None:
    connector = StreamHandshake(keys(), ALICE, b"1" * 32, expected="bob")
    first = StreamHandshake(keys(), BOB, b"2" * 32, expected=None)
    first.receive_hello(connector.hello)
    proof = connector.receive_hello(first.hello)
    second = StreamHandshake(keys(), BOB, b"3" * 32, expected=None)
    second.receive_hello(connector.hello)
    with pytest.raises(HandshakeFailed):
        second.verify_proof(proof)


def test_a_proof_that_is_reflected_is_refused() -> None:
    connector = StreamHandshake(keys(), ALICE, b"1" * 32, expected="bob")
    acceptor = StreamHandshake(keys(), BOB, b"2" * 32, expected=None)
    acceptor.receive_hello(connector.hello)
    with pytest.raises(HandshakeFailed):
        connector.verify_proof(connector.receive_hello(acceptor.hello))


def test_the_wrong_peer_and_our_own_name_are_refused() -> None:
    connector = StreamHandshake(keys(), ALICE, b"1" * 32, expected="carol")
    with pytest.raises(HandshakeFailed, match="bob answered where carol was expected"):
        connector.receive_hello(StreamHandshake(keys(), BOB, b"2" * 32, expected=None).hello)
    acceptor = StreamHandshake(keys(), ALICE, b"2" * 32, expected=None)
    with pytest.raises(HandshakeFailed, match="same name as this node"):
        acceptor.receive_hello(connector.hello)


def test_both_sides_use_the_initiators_key_to_allow_rolling_rotation() -> None:
    old, new = Key(1, "sha1", b"old"), Key(2, "aes256-gcm", b"the-new-and-longer-secret")
    alice, bob = shake(AuthKeys(new, {1: old, 2: new}), AuthKeys(old, {1: old, 2: new}))
    assert bob.open(alice.seal(b"x")) == b"x"
    assert alice.open(bob.seal(b"y")) == b"y"
    with pytest.raises(HandshakeFailed, match="key 2, which is not in authkeys"):
        shake(AuthKeys(new, {2: new}), AuthKeys(old, {1: old}))


@pytest.mark.parametrize(
    "data", [b"", b"GET / HTTP/1.1\r\n", b"PKS\x01" + bytes(41), b"PKS\x01" + bytes(41) + b"\x05a"]
)
def test_invalid_hello_is_rejected(data: bytes) -> None:
    with pytest.raises(HandshakeFailed, match="does not use the Pacekeeper protocol"):
        StreamHandshake(keys(), BOB, b"2" * 32, expected=None).receive_hello(data)


def test_rejection_logging_is_rate_limited() -> None:
    refusals = Refusals()
    notes = [
        refusals.count("10.0.0.9:694", "wrong digest", Milliseconds(at)) for at in range(0, 3 * LOG_INTERVAL_MS, 10)
    ]
    told = [note for note in notes if note is not None]
    assert len(told) == 3
    assert told[0].text == "Rejected a packet from 10.0.0.9:694: wrong digest"
    assert told[1].text.endswith("(999 more rejected since the last such message)")
    assert refusals.total == len(notes)


@pytest.mark.parametrize("method", METHODS)
def test_confidential_datagram_is_encrypted_with_every_method(method: Method) -> None:
    sealer = DatagramSealer(keys(method), ALICE, SALT)
    opener = DatagramOpener(keys(method))
    sealed = sealer.seal(b"password", is_confidential=True)
    assert b"password" not in sealed
    assert opener.open(sealed, "eth0").payload == b"password"
    assert opener.open(sealer.seal(b"heartbeat"), "eth0").payload == b"heartbeat"
    with pytest.raises(DatagramRefused):
        DatagramOpener(keys(method, b"another-secret")).open(sealed, "eth0")
