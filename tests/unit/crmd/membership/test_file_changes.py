"""Cluster-wide file changes and key rotation, including crashes part-way through."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from crmd.client_errors import ClientError
from crmd.messages import ChangeFiles, Failed, FilesChanged
from heartbeat.config.authkeys import AuthKeys, parse_authkeys
from heartbeat.config.authkeys_editing import CannotChange
from heartbeat.crypto.key_wrapping import BadBox, WrappingKeyPair
from heartbeat.daemon.reload import changed_keys
from heartbeat.file_changes import AddKey, AddNode, DropKeys, FileChange, ReloadResult, SealWith, TakeFiles
from manage.stack.native.key_rotation import rotate_key
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import STACK, cib

OLD = b"auth 1\n1 sha1 old\n"


class Files:
    """authkeys of all nodes, as their messaging layers change it."""

    def __init__(self, *names: str) -> None:
        self.data = dict.fromkeys(names, OLD)
        self.locks = {name: WrappingKeyPair() for name in names}
        self.broken: dict[str, str] = {}
        self.running: AuthKeys | None = None
        """The keys in use on all nodes, if the files were edited since."""

    def keys(self, name: str) -> AuthKeys:
        keys = parse_authkeys(self.data[name], Path("authkeys")).keys
        assert keys is not None
        return keys

    def take(self, name: str, take: TakeFiles) -> ReloadResult:
        data, lock = self.data[name], self.locks[name]
        running = self.running or self.keys(name)
        try:
            if name in self.broken:
                raise CannotChange(self.broken[name])
            if isinstance(take.change, AddKey | SealWith | DropKeys):
                data = changed_keys(data, self.keys(name), take.change, name, lock)
        except (CannotChange, BadBox) as error:
            return ReloadResult(take.number, ok=False, problems=(str(error),))
        if not take.trial:
            self.data[name] = data
            self.all_hear_each_other()
        keys = parse_authkeys(data, Path("authkeys")).keys
        assert keys is not None
        return ReloadResult(take.number, ok=True, keys=lock.show(keys), keys_in_force=lock.show(running))

    def all_hear_each_other(self) -> None:
        for one in self.data:
            for other in self.data:
                assert self.keys(one).active in self.keys(other).keys.values(), f"{other} can't hear {one}"


class Tool:
    """A tool at a node that is connected to the played cluster; it may die after so many answers."""

    def __init__(self, cluster: Stage, node: str, answers: int = 1000) -> None:
        self.cluster = cluster
        self.node = node
        self.answers = answers

    def change_files(self, change: FileChange | None, *, trial: bool = False) -> FilesChanged:
        if not self.answers:
            raise KeyboardInterrupt
        self.answers -= 1
        self.cluster.answers.clear()
        self.cluster.ask(self.node, ChangeFiles(1, change, trial))
        self.cluster.run_until(lambda: bool(self.cluster.answers))
        ((_, _, reply),) = self.cluster.answers
        if isinstance(reply, Failed):
            raise ClientError(reply.rc, reply.text, reply.details)
        assert isinstance(reply, FilesChanged)
        return reply


@pytest.fixture
def files() -> Files:
    return Files("n1", "n2", "n3")


@pytest.fixture
def cluster(files: Files) -> Iterator[Stage]:
    stage = Stage("n1", "n2", "n3", cib=cib(*STACK, nodes=("n1", "n2", "n3")))
    stage.take_files = files.take
    stage.boot(*stage.names)
    stage.run(20)
    stage.install(*stage.names)
    stage.settle()
    yield stage
    assert stage.violations == []


def test_a_new_key_replaces_the_old_one_on_all_members(cluster: Stage, files: Files) -> None:
    told: list[str] = []
    assert rotate_key(Tool(cluster, "n2"), told.append) == ()  # type: ignore[arg-type]
    assert told == ["added key 2 on n1, n2, n3", "all members now use the new key", "removed the old keys"]
    assert len(set(files.data.values())) == 1
    assert files.keys("n1").keys.keys() == {2}
    assert files.keys("n1").active.method == "aes256-gcm"


def test_interrupted_rotation_keeps_nodes_connected_and_can_be_completed(cluster: Stage, files: Files) -> None:
    for answers in (1, 2, 3, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2):  # more than the file has room for
        with pytest.raises(KeyboardInterrupt):
            rotate_key(Tool(cluster, "n1", answers), str)  # type: ignore[arg-type]
        files.all_hear_each_other()
    rotate_key(Tool(cluster, "n3"), str)  # type: ignore[arg-type]
    assert len(set(files.data.values())) == 1
    assert len(files.keys("n1").keys) == 1


def test_controller_crash_at_any_step_is_safe(cluster: Stage, files: Files) -> None:
    """Its executor, messaging layer and files stay: what counts is which of the files were changed."""
    for moment in range(8):
        dc = cluster.acting_dc()
        name = dc if moment % 2 else next(name for name in cluster.names if name != dc)
        asker = next(other for other in cluster.names if other not in (dc, name))
        cluster.at(moment * 3, lambda name=name: cluster.kill_controller(name))  # type: ignore[misc]
        try:
            rotate_key(Tool(cluster, asker), str)  # type: ignore[arg-type]
        except ClientError:
            files.all_hear_each_other()
        cluster.run(3000)
        cluster.settle()
        rotate_key(Tool(cluster, asker), str)  # type: ignore[arg-type]
        assert len(set(files.data.values())) == 1
        assert len(files.keys("n1").keys) == 1


def test_offline_node_is_reported_and_keeps_the_old_key(cluster: Stage, files: Files) -> None:
    cluster.crash_and_view("n3")
    cluster.run(2000)
    cluster.settle()
    del files.data["n3"]
    assert rotate_key(Tool(cluster, "n1"), str) == ("n3",)  # type: ignore[arg-type]
    assert files.keys("n1").keys.keys() == {2}


def test_change_rejected_by_one_member_is_applied_nowhere(cluster: Stage, files: Files) -> None:
    files.broken["n2"] = "ha.cf:3: error: no such device"
    with pytest.raises(ClientError, match="no files were changed") as caught:
        Tool(cluster, "n1").change_files(SealWith(1))
    assert caught.value.details == ("n2: ha.cf:3: error: no such device",)
    files.broken.clear()
    files.data["n2"] = b"auth 7\n1 sha1 old\n7 sha1 by-hand\n"
    with pytest.raises(ClientError) as caught:
        Tool(cluster, "n1").change_files(AddNode("n4"))
    assert caught.value.details == ("n2 would use key 7 in authkeys, but that key would be missing on n1, n3",)


def test_member_that_has_not_joined_is_not_awaited(cluster: Stage) -> None:
    cluster.kill_controller("n2", restart_ms=None)
    cluster.install("n1", "n2", "n3")
    cluster.run(100)
    cluster.run_until(lambda: bool(cluster.state("n1").dc), 120_000)
    with pytest.raises(ClientError, match="not all members have joined"):
        Tool(cluster, "n1").change_files(None)


def test_a_key_replaced_in_all_files_is_not_applied_as_a_side_effect(cluster: Stage, files: Files) -> None:
    files.running = files.keys("n1")
    files.data = dict.fromkeys(files.data, b"auth 1\n1 sha1 new\n")
    with pytest.raises(ClientError, match="no files were changed") as caught:
        Tool(cluster, "n1").change_files(AddNode("n4"))
    assert "on n1 would disconnect it from n2, n3" in caught.value.details[0]


@pytest.mark.parametrize(("trial", "expected"), [(True, FilesChanged), (False, Failed)])
@pytest.mark.parametrize("asker", [0, 1], ids=["next DC", "other member"])
def test_only_a_dry_run_is_repeated_after_an_election(cluster, asker, trial, expected):
    dc = cluster.acting_dc()
    cluster.ask([name for name in cluster.names if name != dc][asker], ChangeFiles(1, None, trial))
    cluster.kill_controller(dc)
    cluster.run(5000)
    assert [type(reply) for _, _, reply in cluster.answers] == [expected]
