"""The `engine` directive in ha.cf, and the cluster stack recorded in the state directory."""

from pathlib import Path

import pytest

from heartbeat.config.cluster_stack import record_engine, recorded_engine
from heartbeat.config.ha_cf import parse_ha_cf
from heartbeat.crypto.key_wrapping import WrappingKeyPair
from heartbeat.crypto.stream_auth import HandshakeFailed, StreamHandshake
from heartbeat.daemon.reload import ActiveConfig, prepare_reload
from heartbeat.file_changes import MeasureTimes, MoveAddress, SetTimes, TakeFiles
from heartbeat.messages import Member
from heartbeat.preflight_checks import check_files
from ipc.files.node_directories import NodeDirectories
from tests.unit.heartbeat.test_message_auth import keys

OWN = "node a b\nucast lo 127.0.0.1\nkeepalive 1\ndeadtime 90\nauto_failback off\n"


def parsed(text):
    return parse_ha_cf(text.encode(), Path("ha.cf"), "a")


def test_corosync_needs_no_other_line():
    result = parsed("engine corosync\n")
    assert result.problems == ()
    assert result.config.engine == result.config.settings().engine == "corosync"
    assert parsed(OWN).config.engine == "heartbeat"


def test_settings_that_belong_to_corosync_are_ignored_with_a_warning():
    result = parsed(OWN + "initdead 5\nengine corosync\n")
    assert [(each.line, each.text.split()[0]) for each in result.problems] == [
        (1, "node"), (2, "ucast"), (3, "keepalive"), (4, "deadtime"),
    ]  # fmt: skip
    assert all("has no effect with engine corosync" in each.text for each in result.problems)
    assert (result.config.nodes, result.config.links, result.config.initdead) == ((), (), 5000)


@pytest.mark.parametrize("line", ["arbiter c", "ping 127.0.0.1", "ping_group g 127.0.0.1", "wait_for_all on"])
def test_ineffective_safety_directive_is_rejected(line):
    result = parsed(f"{line}\nengine corosync\n")
    assert result.config is None
    assert [(each.line, "corosync.conf" in each.expected) for each in result.problems] == [(1, True)]


def test_unknown_engine_is_the_only_reported_error():
    assert [each.expected for each in parsed("engine cman\n").problems] == ["heartbeat or corosync"]


@pytest.fixture
def node(tmp_path):
    (tmp_path / "authkeys").write_text("auth 1\n1 sha1 secret\n")
    (tmp_path / "authkeys").chmod(0o600)
    return NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path)


def refusal(node, text):
    (node.config / "ha.cf").write_text(text)
    return "".join(line for line in check_files(node, "a").lines if "error" in line)


def test_a_node_starts_with_the_engine_that_it_last_ran_on(node):
    assert refusal(node, "engine corosync\n") == refusal(node, OWN) == ""
    (node.state / "heartbeat.state").touch()
    assert recorded_engine(node.state) == "heartbeat"
    assert "this node last ran on the native stack" in refusal(node, "engine corosync\n")
    record_engine(node.state, "corosync")
    assert refusal(node, "engine corosync\n") == ""
    assert "this node last ran on Corosync" in refusal(node, OWN)
    (node.state / "engine").write_text("cman\n")
    assert "unknown cluster stack 'cman'" in refusal(node, OWN)


def taken(node, running, file, change=None):
    (node.config / "ha.cf").write_text(file)
    in_force = ActiveConfig("a", None, node, parsed(running).config, keys(), ())
    return prepare_reload(TakeFiles(1, change, trial=True), in_force, WrappingKeyPair())


def test_reload_with_another_engine_is_rejected(node):
    """It would lose its links and nodes."""
    answer = taken(node, OWN, OWN + "engine corosync\n")
    assert not answer.ok
    assert "while this node runs on the native stack" in answer.problems[0]


@pytest.mark.parametrize("change", [MoveAddress("192.0.2.1", "192.0.2.2"), SetTimes(100, 1000), MeasureTimes(on=True)])
def test_corosync_settings_cannot_be_changed_in_ha_cf(node, change):
    answer = taken(node, "engine corosync\n", "engine corosync\n", change)
    assert not answer.ok
    assert "are set in corosync.conf" in answer.problems[0]


def test_a_stream_of_the_other_engine_is_refused_by_name():
    connector = StreamHandshake(keys(), Member("a", 1), bytes(32), "b")
    acceptor = StreamHandshake(keys(), Member("b", 1), bytes(32), None, "corosync")
    with pytest.raises(HandshakeFailed, match="'a' runs on the native stack, and b on Corosync"):
        acceptor.receive_hello(connector.hello)
    with pytest.raises(HandshakeFailed, match="'b' runs on Corosync, and a on the native stack"):
        connector.receive_hello(acceptor.hello)
