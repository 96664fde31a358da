"""The versions, storage, encryption and transfer of secrets."""

import asyncio
import os
import subprocess
from itertools import permutations

import pytest
from msgspec.structs import replace

from crmd.daemon import secret_hold
from crmd.events import ToExecutor
from crmd.secret_sync import shell_transfer
from crmd.secret_sync.encryption import SecretCipher
from crmd.secret_sync.messages import ExchangeSecrets, TransferError, encode
from crmd.secret_sync.records import UNVERSIONED, SecretRecord, newest
from crmd.secret_sync.store import LocalSecrets
from heartbeat.config.authkeys import AuthKeys, Key
from ipc.access.secret_files import MARK, NoSecret, read_secret
from ipc.files.node_directories import NodeDirectories
from lrmd.messages import AgentName, Hello, KillOnce, RunOnce

KEY = ("db", "password")


def record(version, value):
    return SecretRecord(*KEY, version, value)


def keys(secret):
    key = Key(1, "sha256" if secret else "crc", secret)
    return AuthKeys(key, {1: key})


@pytest.fixture
def directories(tmp_path):
    return NodeDirectories.from_environment(
        {"PACEKEEPER_STATE_DIR": str(tmp_path), "PACEKEEPER_RUN_DIR": str(tmp_path / "run")}
    )


@pytest.fixture
def store(directories):
    return LocalSecrets(directories)


@pytest.mark.parametrize("last", [b"new", None])
@pytest.mark.parametrize("order", list(permutations(range(3))))
def test_newest_change_wins_in_any_order(store, last, order):
    changes = [record(UNVERSIONED, b"released"), record(5, b"old"), record(6, last)]
    for index in order:
        store.merge([changes[index]])
    assert store.load() == {KEY: changes[2]}


def test_change_wins_although_the_clock_is_behind(store):
    store.merge([record(1 << 62, b"old")])
    store.change(KEY, b"new")
    assert store.merge([record(1 << 62, b"old")]) == []


def test_lost_file_is_no_deletion_and_accepts_no_older_value(store, tmp_path):
    store.merge([record(6, b"new")])
    (tmp_path / "secrets/db/password").unlink()
    assert newest([store.load(), {KEY: record(6, b"new")}]) == ({KEY: record(6, b"new")}, [])
    assert store.merge([record(5, b"old")]) == []
    assert store.merge([record(6, b"new")])


def test_file_written_by_an_administrator_is_a_change(store, tmp_path):
    store.change(KEY, b"old")
    old = store.load()[KEY]
    (tmp_path / "secrets/db/password").write_text("new")
    os.utime(tmp_path / "secrets/db/password", (1, 1))
    assert newest([{KEY: old}, store.load()])[0][KEY].value == b"new"


def test_unversioned_values_conflict_until_one_is_preferred(store):
    other = {KEY: record(UNVERSIONED, b"theirs")}
    store.merge([record(UNVERSIONED, b"ours")])
    assert newest([store.load(), other]) == ({}, [KEY])
    store.prefer_unversioned()
    assert newest([other, store.load()])[0][KEY].value == b"ours"
    assert store.merge([record(10**18, b"changed in 2001")])


@pytest.mark.parametrize("content", [b"", b"7\n{", b"\xff\xfe7\0", b'7\n{"resource":"\xff"}'])
def test_damaged_version_file_is_repaired_by_a_peer(store, tmp_path, content):
    store.merge([record(7, b"value")])
    next(tmp_path.glob("secrets/version-*")).write_bytes(content)
    assert store.load() == {KEY: record(UNVERSIONED, b"value")}
    assert store.merge([record(7, b"value")])


def test_value_is_usable_but_not_acknowledged_if_the_disk_fails(store, directories, tmp_path):
    (tmp_path / "secrets").touch()
    with pytest.raises(FileExistsError):
        store.merge([record(5, b"old")])
    assert (read_secret(directories, *KEY), store.load()) == ("old", {})
    (tmp_path / "secrets").unlink()
    store.merge([record(6, b"new")])
    assert read_secret(directories, *KEY) == "new"


def test_names_cannot_leave_the_directory(store):
    with pytest.raises(NoSecret):
        store.merge([SecretRecord("..", "cib", 1, b"x")])


@pytest.mark.parametrize("value", [b"", b"it's $HOME\r\n\xff\0\n" * 50, None], ids=["empty", "binary", "deleted"])
def test_shell_commands_agree_with_the_store(store, tmp_path, value):
    for each in (record(4, b"first"), record(6, value), record(5, b"late")):
        words, given = shell_transfer.write_command(tmp_path / "secrets", each)
        subprocess.run(words, input=given, check=True)
    output = subprocess.check_output(shell_transfer.read_command(tmp_path / "secrets"), text=True)
    assert shell_transfer.parse_output(f"Welcome\n{output}") == store.load() == {KEY: record(6, value)}
    assert not any(path.stat().st_mode & 0o77 for path in (tmp_path / "secrets").rglob("*"))


def test_only_the_recipient_can_read_and_only_members_can_ask():
    sender, recipient, ours = SecretCipher(), SecretCipher(), keys(b"cluster")
    request = recipient.seal(ours, [], b"")
    sealed = sender.seal(ours, [record(1, b"hush-hush")], request.public_key)
    assert b"hush-hush" not in encode(ExchangeSecrets(sealed))
    assert recipient.open(ours, sealed) == [record(1, b"hush-hush")]
    for rejected in (sealed, recipient.seal(keys(b"other"), [], b""), replace(request, public_key=sealed.public_key)):
        with pytest.raises(TransferError):
            sender.open(ours, rejected)
    with pytest.raises(TransferError, match="crc"):
        sender.seal(keys(b""), [], b"")


@pytest.mark.parametrize("end", ["exchange", "join", "timeout"])
def test_requests_wait_in_order_for_a_limited_time(monkeypatch, end):
    monkeypatch.setattr(secret_hold, "FENCING_HOLD_S", 0)
    agent = AgentName("stonith", "", "fence_x")
    requests = [RunOnce(1, agent, "off", 1), RunOnce(2, agent, "off", 1, {"password": MARK}), KillOnce(2)]

    async def scenario():
        sent = []
        hold = secret_hold.SecretHold(lambda effect: sent.append(effect.message), lambda: None)
        hold.close()
        for request in requests:
            hold.put(ToExecutor(request))
        assert sent == requests[:1]
        if end == "exchange":
            hold.open()
        elif end == "join":
            hold.put(ToExecutor(Hello("n1", 1)))
        else:
            await asyncio.sleep(0.001)
        assert sent[:3] == requests

    asyncio.run(scenario())
