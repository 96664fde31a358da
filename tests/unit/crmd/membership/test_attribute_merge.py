"""A node that returns reverts no acknowledged change of a node attribute, and loses none of its own."""

import pytest
from msgspec.structs import replace

from crmd.member import attribute_changes
from crmd.messages import CleanupResource, UpdateAttribute
from crmd.peer_messages import JoinAck, JoinRequest, decode, encode
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation import remote_stage
from tests.unit.crmd.clients.test_private_attributes import NUMBERS, answer, everywhere, put, seen
from tests.unit.crmd.stack import attributes_of, cib, dummy, option, running_cluster

PAIR, THREE = ("n1", "n2"), ("n1", "n2", "n3")
BEFORE = {"master-db": "100", "licence": "valid", "load": "1"}
FREEZE = option("no-quorum-policy", "freeze")


def update(cluster: Stage, client: str, node: str, values: dict[str, str | None], **options) -> None:
    for name, value in values.items():
        put(cluster, client, value, name, node, private=False, **options)
    cluster.run(50)


def prepared(names: tuple[str, ...], node: str) -> Stage:
    cluster = running_cluster(*names, cib=cib(nodes=names))
    update(cluster, node, node, BEFORE)
    assert cluster.acting_dc() == "n1"
    return cluster


def others(cluster: Stage, node: str) -> tuple[str, ...]:
    return tuple(name for name in cluster.names if name != node)


def isolate(cluster: Stage, node: str) -> None:
    cluster.install(*others(cluster, node), lost=(node,))
    cluster.install(node, lost=others(cluster, node))
    cluster.run(3000)


def reunite(cluster: Stage) -> None:
    cluster.cut_messages = lambda _sender, _to: False
    cluster.install(*cluster.names)
    cluster.run(3000)
    cluster.settle()


@pytest.mark.parametrize("names", [PAIR, THREE])
@pytest.mark.parametrize("node", ["n1", "n2"])
@pytest.mark.parametrize("is_own_cib_newer", [False, True])
def test_the_changes_of_both_sides_are_kept(names, node, is_own_cib_newer):
    cluster = prepared(names, node)
    other = others(cluster, node)[0]
    isolate(cluster, node)
    update(cluster, other, node, {"master-db": "-INFINITY", "standby": "on", "licence": None})
    update(cluster, node, node, {"load": None, "own": "1"})
    for number in range(20):
        busy = node if is_own_cib_newer else other
        update(cluster, busy, busy, {"counter": None if number % 2 else "1"})
    reunite(cluster)
    assert attributes_of(cluster, node) == {"master-db": "-INFINITY", "standby": "on", "own": "1"}


@pytest.mark.parametrize("names", [PAIR, THREE])
def test_a_change_in_the_nodes_absence_wins_a_conflict_but_not_over_later_changes(names):
    cluster = prepared(names, "n2")
    isolate(cluster, "n2")
    update(cluster, "n1", "n2", {"master-db": "-INFINITY"})
    update(cluster, "n2", "n2", {"master-db": "10"})
    reunite(cluster)
    assert attributes_of(cluster, "n2")["master-db"] == "-INFINITY"
    isolate(cluster, "n2")
    update(cluster, "n2", "n2", {"master-db": "50"})
    reunite(cluster)
    assert attributes_of(cluster, "n2")["master-db"] == "50"


@pytest.mark.parametrize(("names", "node"), [(PAIR, "n2"), (THREE, "n2"), (THREE, "n3")])
def test_a_change_before_the_loss_is_detected_is_kept(names, node):
    cluster = prepared(names, node)
    cluster.cut_messages = lambda sender, to: node in (sender, to)
    update(cluster, "n1", node, {"master-db": "-INFINITY", "licence": None})
    isolate(cluster, node)
    reunite(cluster)
    assert attributes_of(cluster, node) == {"master-db": "-INFINITY", "load": "1"}


def test_a_partition_without_quorum_does_not_change_the_nodes_that_it_cannot_reach():
    cluster = prepared(THREE, "n2")
    isolate(cluster, "n1")
    update(cluster, "n1", "n2", {"master-db": "-INFINITY"})
    reunite(cluster)
    assert attributes_of(cluster, "n2") == BEFORE


@pytest.mark.parametrize("names", [PAIR, THREE])
@pytest.mark.parametrize("has_own_view", [False, True])
def test_a_paused_node_keeps_its_attributes_with_the_changes(names, has_own_view):
    cluster = prepared(names, "n2")
    cluster.lose_view("n2")
    cluster.install(*others(cluster, "n2"), lost=("n2",))
    if has_own_view:
        cluster.install("n2", lost=others(cluster, "n2"))
    cluster.run(3000)
    update(cluster, "n1", "n2", {"master-db": "-INFINITY", "licence": None})
    reunite(cluster)
    assert attributes_of(cluster, "n2") == {"master-db": "-INFINITY", "load": "1"}


@pytest.mark.parametrize("has_own_view", [False, True])
def test_a_rebooted_node_gets_none_of_the_changes(has_own_view):
    cluster = prepared(THREE, "n2")
    cluster.crash_and_view("n2", detect_ms=10)
    cluster.run(3000)
    update(cluster, "n1", "n2", {"master-db": "1000"})
    cluster.boot("n2")
    cluster.run(20)
    if has_own_view:
        cluster.install("n2")
        cluster.run(3000)
    reunite(cluster)
    assert attributes_of(cluster, "n2") == {}


def test_a_change_is_kept_by_a_partition_that_has_never_seen_the_node():
    cluster = prepared(THREE, "n2")
    isolate(cluster, "n2")
    for name in ("n1", "n3"):
        cluster.power_cut(name)
        cluster.boot(name)
    cluster.run(20)
    cluster.install("n1", "n3")
    cluster.run(3000)
    update(cluster, "n1", "n2", {"standby": "on"})
    reunite(cluster)
    assert attributes_of(cluster, "n2") == BEFORE | {"standby": "on"}


def test_a_change_outlasts_the_controllers_that_saw_it():
    cluster = prepared(THREE, "n2")
    isolate(cluster, "n2")
    update(cluster, "n1", "n2", {"licence": None})
    for name in ("n3", "n1"):
        cluster.kill_controller(name)
        cluster.run(5000)
    reunite(cluster)
    assert "licence" not in attributes_of(cluster, "n2")


def test_a_change_during_a_members_join_is_not_reverted_by_that_member_later():
    cluster = prepared(PAIR, "n1")
    isolate(cluster, "n2")
    update(cluster, "n1", "n1", dict.fromkeys("abcdefgh", "1"))  # n2 will have to fetch this CIB.
    transmit = cluster.transmit

    def change_after_the_acknowledgement(sender, to, message):
        if isinstance(decode(message.payload), JoinAck):
            cluster.at(0, lambda: cluster.ask("n1", UpdateAttribute(next(NUMBERS), "n1", "load", "2", "reboot")))
        transmit(sender, to, message)

    cluster.transmit = change_after_the_acknowledgement
    reunite(cluster)
    cluster.transmit = transmit
    cluster.kill_controller("n1")
    cluster.run(5000)
    assert attributes_of(cluster, "n1")["load"] == "2"


def test_fail_counts_are_merged_with_a_cleanup():
    rule = '<constraints><rsc_location id="l" rsc-pattern="." node="n2" score="INFINITY"/></constraints>'
    blocking = dummy("b").replace('timeout="20s"', 'timeout="20s" on-fail="block"')
    cluster = running_cluster(*THREE, cib=cib(dummy("a"), blocking, options=FREEZE).replace("<constraints/>", rule))

    def fail_counts():
        return {name: value for name, value in attributes_of(cluster, "n2").items() if name.startswith("fail-count")}

    cluster.process_dies("n2", "a")
    cluster.run(11_000)
    assert fail_counts() == {"fail-count-a#monitor_10000": "1"}
    isolate(cluster, "n2")
    answer(cluster, "n1", CleanupResource(next(NUMBERS), "a", "n2"))
    cluster.process_dies("n2", "b")
    cluster.run(11_000)
    reunite(cluster)
    assert fail_counts() == {"fail-count-b#monitor_10000": "1"}


def test_dampened_changes_are_kept():
    cluster = prepared(THREE, "n2")
    isolate(cluster, "n2")
    update(cluster, "n1", "n2", {"master-db": "0"}, dampen_ms=1000)
    cluster.run(2000)
    update(cluster, "n1", "n2", {"licence": None}, dampen_ms=5000)
    update(cluster, "n2", "n2", {"load": "2"}, dampen_ms=5000)
    reunite(cluster)
    cluster.run(6000)
    assert attributes_of(cluster, "n2") == {"master-db": "0", "load": "2"}


@pytest.mark.parametrize("names", [PAIR, THREE])
@pytest.mark.parametrize(("value", "is_flagged"), [("new", True), (None, True), (None, False)])
def test_private_changes_of_both_sides_are_kept(names, value, is_flagged):
    cluster = prepared(names, "n2")
    put(cluster, "n2", "old")
    isolate(cluster, "n2")
    put(cluster, "n1", value, of="n2", private=is_flagged)
    put(cluster, "n2", "own", "other")
    reunite(cluster)
    assert everywhere(cluster) == ({"n2": value} if value else {})
    assert seen(cluster, "n1", "other") == {"n2": "own"}


def test_a_private_change_outlasts_the_dc():
    cluster = prepared(THREE, "n2")
    isolate(cluster, "n2")
    put(cluster, "n1", "new", of="n2")
    cluster.run(50)
    cluster.kill_controller("n1")
    cluster.run(5000)
    reunite(cluster)
    assert everywhere(cluster) == {"n2": "new"}


def test_private_attributes_end_with_a_pause():
    cluster = prepared(THREE, "n2")
    put(cluster, "n2", "old")
    cluster.lose_view("n2")
    reunite(cluster)
    assert everywhere(cluster) == {}


@pytest.mark.parametrize("members", [("a", "b"), ("a", "b", "c")])
def test_a_remote_node_keeps_the_changes_of_both_sides(members):
    cluster = remote_stage.cluster(
        members=members, edit=lambda text: text.replace("</cluster_property_set>", f"{FREEZE}</cluster_property_set>")
    )
    cluster.fence_ok = False
    update(cluster, "b", "r1", BEFORE)
    cluster.cut_links("r1", *others(cluster, "b"))
    cluster.install(*others(cluster, "b"), lost=("b",))
    cluster.install("b", lost=others(cluster, "b"))
    cluster.run(20)
    update(cluster, "a", "r1", {"master-db": "-INFINITY"})
    update(cluster, "b", "r1", {"licence": None})
    reunite(cluster)
    assert attributes_of(cluster, "r1") == {"master-db": "-INFINITY", "load": "1"}


def test_a_remote_node_that_has_restarted_gets_none_of_the_changes():
    cluster = remote_stage.cluster(fencing=False)
    update(cluster, "b", "r1", BEFORE)
    isolate(cluster, "c")
    cluster.remotes["r1"].power_off("test")
    cluster.run(1000)
    cluster.boot("r1")
    cluster.run_until(lambda: cluster.where("db") == ["r1"], 300_000)
    reunite(cluster)
    assert attributes_of(cluster, "r1") == {}


def run_release_1_2(cluster: Stage, node: str, monkeypatch) -> None:
    """Make a controller neither record, send nor read attribute changes."""
    transmit = cluster.transmit

    def without_changes(sender, to, message):
        content = decode(message.payload)
        if isinstance(content, JoinRequest) and node in (sender, *to):
            content = replace(content, attribute_changes=None, first_generation=0)
        elif isinstance(content, JoinAck) and node in (sender, *to):
            content = replace(content, attribute_changes=())
        transmit(sender, to, replace(message, payload=encode(content)))

    changes = cluster.controller(node)._member.follower.attribute_changes  # noqa: SLF001
    changes.reset(())
    monkeypatch.setattr(changes, "record", lambda *_, **__: None)
    monkeypatch.setattr(cluster, "transmit", without_changes)


@pytest.mark.parametrize("is_paused", [False, True])
def test_a_node_of_release_1_2_gets_the_changes_that_it_has_missed(is_paused, monkeypatch):
    cluster = prepared(THREE, "n2")
    run_release_1_2(cluster, "n2", monkeypatch)
    if is_paused:
        cluster.lose_view("n2")
        cluster.install("n1", "n3", lost=("n2",))
        cluster.run(3000)
    else:
        isolate(cluster, "n2")
    update(cluster, "n1", "n2", {"master-db": "-INFINITY", "licence": None})
    reunite(cluster)
    assert attributes_of(cluster, "n2") == {"master-db": "-INFINITY", "load": "1"}


def test_a_node_of_release_1_2_keeps_its_own_changes(monkeypatch):
    cluster = prepared(THREE, "n2")
    run_release_1_2(cluster, "n2", monkeypatch)
    isolate(cluster, "n2")
    update(cluster, "n1", "n2", {"master-db": "-INFINITY"})
    update(cluster, "n2", "n2", {"load": "2"})
    reunite(cluster)
    assert attributes_of(cluster, "n2") == BEFORE | {"master-db": "-INFINITY", "load": "2"}
    isolate(cluster, "n2")
    update(cluster, "n2", "n2", {"master-db": "50"})
    reunite(cluster)
    assert attributes_of(cluster, "n2")["master-db"] == "50"


def test_a_change_under_a_dc_of_release_1_2_is_not_reverted_after_its_upgrade(monkeypatch):
    cluster = prepared(THREE, "n1")
    put(cluster, "n1", "old")
    cluster.run(50)
    run_release_1_2(cluster, "n1", monkeypatch)
    isolate(cluster, "n2")
    update(cluster, "n3", "n1", {"load": "2"})
    put(cluster, "n1", "new")
    reunite(cluster)
    assert cluster.acting_dc() == "n1"
    monkeypatch.undo()
    cluster.kill_controller("n3")
    cluster.run(5000)
    cluster.kill_controller("n1")
    cluster.run(5000)
    assert (attributes_of(cluster, "n1")["load"], everywhere(cluster)) == ("2", {"n1": "new"})


def test_only_the_latest_deletions_are_remembered(monkeypatch):
    monkeypatch.setattr(attribute_changes, "DELETIONS_MAX", 2)
    cluster = prepared(PAIR, "n2")
    update(cluster, "n2", "n2", dict.fromkeys(BEFORE))
    latest = cluster.controller("n1")._member.follower.attribute_changes.latest  # noqa: SLF001
    assert [change.name for change in latest] == ["licence", "load"]
