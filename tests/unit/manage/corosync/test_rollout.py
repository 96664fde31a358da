"""Distribution of corosync.conf changes to the members, and its preconditions."""

from functools import reduce
from types import SimpleNamespace

import pytest

from crmd.messages import FilesChanged, NodeFiles
from heartbeat.config.corosync_conf import config_digest, decoded, parse
from heartbeat.corosync.quorum_settings import read_quorum
from heartbeat.corosync.timeouts import read_timeouts
from heartbeat.file_changes import CorosyncSnapshot, LinkNow, NodeSnapshot, ReloadResult
from ipc.tool_error import Failure
from manage.health.node_checks.node_consistency import compare
from manage.stack.corosync import local_corosync, node_list
from manage.stack.corosync.config_rollout import Rollout
from tests.simulation.scripted_ring import cib


def added(text, number):
    return node_list.with_node(text, f"n{number}", {0: f"10.0.0.{number}"})


class Members:
    """Of a list of so many nodes the first ones run."""

    def __init__(self, path, listed, running):
        text = reduce(added, range(2, listed + 1), node_list.new_conf("shop", "n1", ["10.0.0.1"]))
        path.write_text(text)
        names = tuple(f"n{number}" for number in range(1, running + 1))
        ring = CorosyncSnapshot(
            conf=config_digest(parse(text)), ring=names, votes=running, needed=read_quorum(parse(text)).votes_needed
        )
        self.rings = dict.fromkeys(names, ring)
        self.done, self.texts, self.problem = [], [], ""
        self.node_ids = tuple((node.name, node.id) for node in node_list.listed(parse(text)))
        self.cib, self.watchdog = cib(names).encode(), None
        timeouts = read_timeouts(parse(text))
        for name in names:
            self.tell(name, token_ms=timeouts.token_ms, consensus_ms=timeouts.consensus_ms)

    def state(self):
        return SimpleNamespace(node_ids=self.node_ids)

    def query(self):
        return self.cib

    def change_files(self, change, *, trial):
        if not trial:
            self.texts.append(decoded(change.conf))
            self.done.append(
                [(node.name, *node.addresses.values()) for node in node_list.listed(parse(decoded(change.conf)))]
            )
        problems = (self.problem,) if self.problem and change is not None else ()
        return FilesChanged(0, tuple(NodeFiles(name, self.taken(name, problems)) for name in self.rings), ())

    def taken(self, name, problems):
        peers = tuple(other for other in self.rings if other != name)
        link = LinkNow(f"ring0 10.0.0.{name[1]}", f"10.0.0.{name[1]}", peers, peers)
        return ReloadResult(
            0,
            not problems,
            problems=problems,
            now=NodeSnapshot("1", 0, (), (link,), ring=self.rings[name], watchdog=self.watchdog),
        )

    def tell(self, name, **values):
        self.rings[name] = CorosyncSnapshot(
            **{key: getattr(self.rings[name], key) for key in CorosyncSnapshot.__struct_fields__} | values
        )


@pytest.fixture
def members(tmp_path, monkeypatch):
    def make(listed, running):
        made = Members(tmp_path / "corosync.conf", listed, running)
        monkeypatch.setenv("COROSYNC_MAIN_CONFIG_FILE", str(tmp_path / "corosync.conf"))
        monkeypatch.setattr(local_corosync, "reload", lambda: made.done.append("reload"))
        return made

    return make


@pytest.mark.parametrize(("listed", "running"), [(2, 1), (3, 2)])
def test_adding_a_node_must_preserve_quorum(members, listed, running):
    cluster = members(listed, running)
    with pytest.raises(Failure, match=f"no quorum with the new list.*start n{listed} first"):
        Rollout(cluster).change(lambda text: added(text, 9))
    assert cluster.done == []


def test_removing_a_node_must_preserve_quorum(members):
    with pytest.raises(Failure, match="no quorum when n2 has stopped"):
        Rollout(members(3, 2)).remove("n2")
    for listed, running, name in ((3, 2, "n3"), (2, 2, "n2")):
        cluster = members(listed, running)
        Rollout(cluster).remove(name)
        assert [len(step) for step in cluster.done] == [listed - 1], "the daemons order the reload"


def test_corosync_reloads_only_after_all_nodes_have_written(members):
    cluster = members(2, 2)
    cluster.problem = "its disk is full"
    with pytest.raises(Failure, match="some members rejected the change"):
        Rollout(cluster).change(lambda text: added(text, 3))
    assert "reload" not in cluster.done


def test_corosync_running_without_pacekeeper_blocks_a_change(members):
    cluster = members(3, 2)
    cluster.tell("n1", ring=("n1", "n2", "n3"))
    with pytest.raises(Failure, match="Corosync is running without Pacekeeper on n3"):
        Rollout(cluster).rotate_key()


def test_key_rotation_temporarily_lowers_miss_count_const(members):
    cluster = members(2, 2)
    rollout = Rollout(cluster)
    before = rollout.text
    rollout.rotate_key()
    assert [parse(text).get("totem.miss_count_const") for text in cluster.texts] == ["1", ""]
    assert (cluster.done[1::2], cluster.texts[-1]) == (["reload"] * 2, before)


def test_cipher_change_is_not_applied_with_another_change(members):
    cluster = members(2, 2)
    cluster.tell("n1", not_in_force=("totem.crypto_cipher",))
    with pytest.raises(Failure, match="may cause the loss of a node"):
        Rollout(cluster).change(lambda text: added(text, 3))


def test_address_change_removes_and_readds_the_node(members):
    cluster = members(2, 1)
    Rollout(cluster).move("n2", {0: "10.0.0.7"})
    first = ("n1", "10.0.0.1")
    assert cluster.done == [[first], "reload", [first, ("n2", "10.0.0.7")], "reload"]
    with pytest.raises(Failure, match="'crm cluster stop' on n2 first"):
        Rollout(members(2, 2)).move("n2", {0: "10.0.0.7"})


@pytest.mark.parametrize(
    ("values", "told"),
    [
        ({}, ""),
        ({"conf": b"other"}, "corosync.conf differs between n1, n2 and n3"),
        ({"key": b"other"}, "key file differs between n1, n2 and n3"),
        ({"not_in_force": ("totem.token",)}, "not applied on n3: totem.token"),
        ({"is_encrypted": False}, "is not encrypted"),
        ({"ring": ("n4",)}, "Corosync is running without Pacekeeper on n4"),
        ({"device": "stopped"}, "is not running on n3"),
        ({"device": "withholds"}, "is unreachable from n3"),
        ({"trouble": "it stands still", "conf": b""}, "n3: it stands still"),
    ],
)
def test_health_has_one_finding_for_each_cause(members, values, told):
    cluster = members(4, 3)
    cluster.tell("n3", **values)
    found = [
        each.text
        for aspect in compare(cluster.change_files(None, trial=True).members, (), 0)
        for each in aspect.findings
    ]
    assert [told in text for text in found] == [True] * bool(told)
