"""Removing nodes and leaving a cluster, on fake nodes."""

import pytest

from cib.configuration import voters
from heartbeat.file_changes import ReloadResult, RemoveNode
from ipc.tool_error import Failure
from manage.cib_backend import LiveBackend
from manage.nodes.setup.leave import evacuate_node
from manage.procedures import rolling_restart_record as record
from manage.state.status.service_status import read_status_with_services
from tests.unit.fake_nodes import FakeNodes, Killed

ALL = ("n1", "n2", "n3")


@pytest.fixture
def nodes(monkeypatch, tmp_path):
    """Three nodes, with a service on n1 and on n3. A node stops when it receives its own removal."""
    lines = [f"primitive on-{name} ocf:heartbeat:Dummy op monitor interval=60s" for name in ("n1", "n3")]
    lines += [f"location home-{name} on-{name} 100: {name}" for name in ("n1", "n3")]
    nodes = FakeNodes(monkeypatch, tmp_path, *lines, names=ALL)
    (nodes.directories.config / "ha.cf").write_text("node n1 n2 n3\nbcast eth0\n")
    nodes.at_stop = []
    nodes.on("authorized_keys")
    nodes.rotations = []
    monkeypatch.setattr(
        "manage.nodes.setup.removed_node_keys.rotate_keys", lambda *given: nodes.rotations.append(given)
    )

    def note_stop(name):
        document = nodes.cluster.controller("n1").document
        nodes.at_stop.append((name, name in voters(document), list(nodes.cluster.machines[name].resources.active)))

    def take_files(name, request):
        if request.change == RemoveNode(name, ends=True) and not request.trial:
            note_stop(name)
            nodes.cluster.at(100, lambda: nodes.cluster.stop_node(name))
        return ReloadResult(request.number, ok=True)

    nodes.cluster.take_files = take_files
    monkeypatch.setattr("socket.getaddrinfo", lambda *_, **__: [])
    monkeypatch.setattr("manage.nodes.joining.node_service_control.stop", lambda: note_stop("n1"))
    monkeypatch.setattr("manage.nodes.joining.node_removal.deconfigure", lambda _: None)
    return nodes


def in_service():
    return tuple(each.name for each in read_status_with_services(LiveBackend().parsed()).nodes if not each.standby)


@pytest.mark.parametrize(("line", "name"), [("remove -y n3", "n3"), ("leave -y", "n1"), ("remove -F n1", "n1")])
def test_a_node_is_empty_and_has_no_vote_when_it_stops(nodes, line, name):
    result = nodes.crm(f"cluster {line}")
    assert not result.failed, result.err
    assert nodes.at_stop == [(name, False, [])]
    assert len(nodes.cluster.where(f"on-{name}")) == 1
    assert nodes.ran(f"(?s)authorized_keys.*pacekeeper@{name}") == [each for each in ALL if each != name]


@pytest.mark.parametrize(("line", "name"), [("remove -y n3", "n3"), ("remove -F n1", "n1")])
def test_a_service_that_cannot_move_prevents_the_removal(nodes, line, name):
    nodes.crm(f"configure location only on-{name} rule -inf: #uname ne {name}")
    assert "cannot move safely" in nodes.crm(f"cluster {line}").err
    assert (nodes.cluster.where(f"on-{name}"), in_service()) == ([name], ALL)


@pytest.mark.parametrize(("line", "name"), [("remove -y n3", "n3"), ("remove -F n1", "n1")])
def test_a_failed_stop_ends_the_standby_and_keeps_the_node(nodes, line, name):
    nodes.cluster.results[name, f"on-{name}", "stop"] = (1, 10)
    assert f"cannot move on-{name}" in nodes.crm(f"cluster {line}").err
    assert (nodes.at_stop, in_service()) == ([], ALL)


@pytest.mark.parametrize("line", ["remove n3", "remove n3 --dry-run", "leave"])
def test_nothing_changes_without_approval(nodes, line):
    nodes.crm(f"cluster {line}")
    assert (nodes.at_stop, in_service()) == ([], ALL)


def test_an_interrupted_removal_can_be_finished(nodes):
    nodes.crm("node standby n3", "node delete --force n3", wait=True)
    assert "only partly removed" in nodes.crm("cluster remove -y --if-needed n3").err
    assert nodes.at_stop == [("n3", False, [])]


def test_a_node_is_not_removed_during_a_rolling_restart(nodes):
    backend = LiveBackend()
    backend.apply([record.create(backend.parsed(), record.RollingRecord("k", "n1", "n2", "update", False))])
    assert "a rolling restart is in progress at n2" in nodes.crm("cluster remove -F n3").err
    assert in_service() == ALL


def test_node_commands_refuse_changes_that_endanger_quorum(nodes):
    assert "not in the cluster yet" in nodes.crm("node add n4").err
    assert "is online" in nodes.crm("node delete n3").err
    assert in_service() == ALL


def test_an_unfenced_node_is_removed_only_if_it_is_declared_powered_off(nodes):
    nodes.crm(
        "configure primitive fence stonith:fence_sim params outlet=fence",
        "configure property stonith-enabled=true",
        force=True,
    )
    nodes.cluster.fence_ok = False
    nodes.cluster.crash_and_view("n2")
    nodes.cluster.run(3000)
    nodes.unreachable.add("n2")
    assert "fenced" in nodes.crm("cluster remove -y n2").err
    assert in_service() == ALL
    assert not nodes.crm("cluster remove -y --powered-off n2").failed
    assert in_service() == ("n1", "n3")


@pytest.mark.parametrize(("line", "left"), [("node online n3", ALL), ("cluster remove -y n3", ALL[:2])])
def test_a_killed_removal_is_reported_and_can_be_undone_or_finished(nodes, line, left):
    nodes.kill_when(lambda cib: cib.xpath("//*[@name='standby']"))
    with pytest.raises(Killed):
        nodes.crm("cluster remove -y n3")
    nodes.cluster.run(1000)
    assert "removal has not finished" in nodes.on_saved_cib("cluster health")
    nodes.succeeds(line)
    assert in_service() == left
    assert b"removal" not in LiveBackend().read()


def test_a_failed_removal_keeps_the_standby_of_a_user(nodes):
    nodes.cluster.results["n3", "on-n3", "stop"] = (1, 10)
    nodes.crm("node standby n3 reboot")
    with pytest.raises(Failure, match="cannot move"):
        evacuate_node(nodes.context(), "n3", force=False)
    assert in_service() == ALL[:2]


@pytest.mark.parametrize("line", ["remove -y n3", "leave -y"])
def test_a_member_that_cannot_write_its_node_list_is_reported(nodes, line):
    def take_files(name, request):
        if name == "n2" and not (request.trial or request.change.ends):
            return ReloadResult(request.number, ok=False, problems=("No space left on device",))
        return working(name, request)

    working, nodes.cluster.take_files = nodes.cluster.take_files, take_files
    assert "n2: No space left" in nodes.crm(f"cluster {line}").err


def lose(nodes, name):
    nodes.cluster.crash_and_view(name)
    nodes.cluster.run(3000)
    nodes.unreachable.add(name)


def test_the_key_is_rotated_after_the_removal_of_an_unreachable_node(nodes):
    lose(nodes, "n2")
    assert "n2 cannot rejoin" in nodes.crm("cluster remove -y --powered-off n2").err
    assert len(nodes.rotations) == 1


def test_an_unreachable_node_that_could_run_alone_is_removed_only_with_force(nodes):
    nodes.crm("configure property no-quorum-policy=ignore", force=True)
    lose(nodes, "n2")
    line = "cluster remove -y --powered-off n2"
    assert "could start the resources a second time" in nodes.fails(line)
    assert "n2" in voters(nodes.cluster.controller("n1").document)
    assert "could start the resources" in nodes.crm(line, force=True).err
    assert "n2" not in voters(nodes.cluster.controller("n1").document)
    assert not nodes.rotations


@pytest.mark.parametrize("line", ["leave -y", "remove -y n3"])
def test_a_removal_that_the_remaining_nodes_could_not_store_moves_nothing(nodes, line):
    nodes.stop("n2")
    assert "start or remove n2 first" in nodes.fails(f"cluster {line}")
    assert (nodes.cluster.where("on-n1"), nodes.cluster.where("on-n3")) == (["n1"], ["n3"])


def test_an_unreachable_node_that_would_keep_a_valid_key_is_removed_only_with_force(nodes):
    (nodes.directories.config / "ha.cf").write_text("node n1 n2 n3\nbcast eth0\nkeepalive never\n")
    lose(nodes, "n2")
    line = "cluster remove -y --powered-off n2"
    assert "would keep a valid cluster key, which cannot be rotated because ha.cf has errors" in nodes.fails(line)
    assert "n2" in voters(nodes.cluster.controller("n1").document)
    assert "is still valid" in nodes.crm(line, force=True).err
    assert not nodes.rotations
