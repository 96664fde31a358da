"""A restart that would cost membership or quorum is refused."""

import pytest
from msgspec.structs import replace

from heartbeat import command
from heartbeat.file_changes import CorosyncSnapshot
from manage.drill.quorum import Votes
from manage.nodes.restarting.risks import ClusterFacts, restart_risks
from tests.unit.heartbeat.test_cluster_wide_settings import NODES, member
from tests.unit.heartbeat.test_reload_guard import OLD, REPLACED, with_keys

RING = CorosyncSnapshot(conf=b"conf", key=b"key", ring=NODES)


def facts(voters=3, online=3, **more):
    return replace(ClusterFacts(NODES[:online], NODES[:voters], True, Votes(), False), **more)


def risks(state, count=1):
    return "\n".join(restart_risks(state, NODES[:count], with_corosync=state.on_corosync))


@pytest.mark.parametrize("on_corosync", [False, True])
@pytest.mark.parametrize(
    ("state", "count", "expected"),
    [
        (facts(2, 1, wait_for_all=True), 1, "no quorum after the restart (wait_for_all)"),
        (facts(3, 2, wait_for_all=True), 2, "start n3 first"),
        (facts(3, 1, votes=Votes(shrinks=True)), 1, "no quorum after the restart"),
        (facts(3, 2), 1, "n2 would lose quorum"),
        (facts(3, 3), 2, "n3 would lose quorum"),
        (facts(2, 2, votes=Votes(two_node=False, expected=3)), 1, "n2 would lose quorum"),
        (facts(2, 2, votes=Votes(two_node=False, device=1)), 1, ""),
        (facts(2, 2, wait_for_all=True), 1, ""),
        (facts(2, 1, wait_for_all=True), 2, ""),
        (facts(1, 1, wait_for_all=True), 1, ""),
        (facts(2, 1), 1, ""),
        (facts(3, 2), 2, ""),
        (facts(3, 3), 1, ""),
        (facts(3, 2, needs_quorum=False), 1, ""),
    ],
)
def test_quorum(state, count, expected, on_corosync):
    found = risks(replace(state, on_corosync=on_corosync), count)
    assert expected in found
    assert bool(found) == bool(expected)


def test_a_corosync_that_keeps_running_keeps_its_vote():
    assert restart_risks(facts(2, 1, wait_for_all=True, on_corosync=True), ["n1"], with_corosync=False) == []


@pytest.mark.parametrize(
    ("edited", "expected"),
    [
        (with_keys("n1", REPLACED).taken, "would disconnect it from n2"),
        (member("n1", file="streamport 700").taken, "a different TCP port"),
        (member("n1", file="deadtime 60").taken, "n2 would not admit n1"),
        (member("n1", file="keepalive 100ms\ndeadtime 1").taken, "n2 would not admit n1"),
        (replace(member("n1").taken, ok=False, problems=("typo",)), "would fail to restart: typo"),
        (replace(member("n1").taken, restart_risks=("no link",)), "no link"),
        (member("n1", file="initdead 300\nstreamport 694").taken, ""),
    ],
)
def test_edited_files(edited, expected):
    found = risks(facts(trials={"n1": edited, "n2": with_keys("n2", OLD).taken}))
    assert expected in found
    assert bool(found) == bool(expected)


def on_corosync(*rings):
    taken = member("n1").taken
    trials = {name: replace(taken, now=replace(taken.now, ring=ring)) for name, ring in zip(NODES, rings, strict=True)}
    return facts(on_corosync=True, trials=trials)


def test_edited_corosync_files():
    cipher = replace(RING, conf=b"new", not_in_force=("totem.crypto_cipher",))
    assert not risks(on_corosync(RING, RING, RING))
    assert "key file differs" in risks(on_corosync(replace(RING, key=b"new"), RING, RING))
    assert "would fail to restart" in risks(on_corosync(CorosyncSnapshot(trouble="typo"), RING, RING))
    assert "could not rejoin" in risks(on_corosync(cipher, cipher, cipher))
    assert "could not rejoin" in risks(on_corosync(cipher, RING, RING), 3)
    assert not risks(on_corosync(cipher, cipher, cipher), 3)


def test_heartbeat_stops_nothing_unless_forced(monkeypatch, tmp_path):
    ran = []
    monkeypatch.setattr(command, "restart_risks", lambda _: ["n2 would lose quorum"])
    for step in ("_check", "_stop", "_start"):
        monkeypatch.setattr(command, step, lambda *_, step=step, **__: ran.append(step) or command.OK)
    assert command.main(["restart", "--run", str(tmp_path)]) == command.FAILED
    assert command.main(["restart", "--run", str(tmp_path), "-F"]) == command.OK
    assert ran == ["_check", "_check", "_stop", "_start"]
