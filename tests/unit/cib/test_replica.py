"""CIB replication: write ordering, acknowledgement, catch-up and exactly-once application."""

from collections import deque

import pytest

from cib.property_requests import add_node
from cib.replica import NEED_TIMER
from cib.replication.acknowledgement import vote_change_problem
from cib.replication.events import ClientWrite, RoleChanged
from cib.replication.write_sequencer import COMMIT_TIMER, GATHER_TIMER
from cib.requests import Request
from cib.schema import validate
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer, TimerFired
from tests.unit.cib.replicas import Cluster, count_up, has, resource


def started(*names: str) -> Cluster:
    cluster = Cluster(*names)
    cluster.form(names[0], *names[1:])
    cluster.run()
    return cluster


def test_a_write_at_any_node_goes_to_the_dc_and_reaches_all() -> None:
    cluster = started("n1", "n2", "n3")
    write = cluster.write("n3", resource("vip"))
    cluster.run()
    outcome = cluster.outcome("n3", write)
    assert outcome is not None
    assert (outcome.rc, outcome.kept_on, outcome.members) == (0, 2, 3)
    assert set(cluster.versions().values()) == {"0.1.0"}
    assert len(cluster.digests()) == 1


def test_a_configuration_change_waits_for_a_majority_of_disks() -> None:
    cluster = started("n1", "n2", "n3")
    for node in cluster.nodes.values():
        node.disk_is_slow = True
    write = cluster.write("n1", resource("vip"))
    cluster.run()
    assert has(cluster["n3"], "vip")
    assert cluster.outcome("n1", write) is None
    cluster.persist("n1")
    cluster.run()
    assert cluster.outcome("n1", write) is None
    cluster.persist("n3")
    cluster.run()
    assert cluster.outcome("n1", write) is not None


def test_without_a_majority_every_member_must_store_a_change() -> None:
    cluster = Cluster("n1", "n2")
    cluster.form("n1", "n2", majority=False)
    cluster.run()
    cluster["n2"].disk_is_slow = True
    write = cluster.write("n1", resource("vip"))
    cluster.run()
    assert cluster.outcome("n1", write) is None
    cluster.persist("n2")
    cluster.run()
    outcome = cluster.outcome("n1", write)
    assert outcome is not None
    assert (outcome.rc, outcome.kept_on) == (0, 2)


def test_status_update_does_not_wait_for_a_disk() -> None:
    cluster = started("n1", "n2", "n3")
    for node in cluster.nodes.values():
        node.disk_is_slow = True
    write = cluster.write("n2", count_up())
    cluster.run()
    outcome = cluster.outcome("n2", write)
    assert outcome is not None
    assert (outcome.rc, outcome.kept_on) == (0, 0)
    assert not any(node.persists for node in cluster.nodes.values())


def test_writes_that_arrive_together_become_one_patch() -> None:
    cluster = started("n1", "n2")
    before = cluster["n2"].patches
    for _ in range(20):
        cluster.write("n1", count_up())
    cluster.run()
    assert cluster["n2"].patches == before + 1
    assert cluster.versions() == {"n1": "0.0.20", "n2": "0.0.20"}


def test_configuration_change_flushes_the_pending_batch() -> None:
    cluster = started("n1")
    dc = cluster["n1"].replica
    waiting = dc.handle(ClientWrite(1, (count_up(),)), Milliseconds(0))
    assert GATHER_TIMER in [effect.name for effect in waiting if isinstance(effect, SetTimer)]
    urgent = dc.handle(ClientWrite(2, (resource("vip"),)), Milliseconds(0))
    assert COMMIT_TIMER in [effect.name for effect in urgent if isinstance(effect, SetTimer)]
    dc.handle(TimerFired(COMMIT_TIMER), Milliseconds(0))
    assert str(dc.document.version) == "0.1.0"
    assert dc.document.find("/cib/status/node_state[@id='n1']") is not None, "the status write went first"
    assert dc.handle(TimerFired(GATHER_TIMER), Milliseconds(0)) == []


def test_batch_size_is_bounded_by_write_cost() -> None:
    cluster = started("n1")
    for _ in range(400):
        cluster.write("n1", count_up())
    cluster.fire()
    assert cluster.versions()["n1"] == "0.0.256"
    cluster.run()
    assert cluster.versions()["n1"] == "0.0.400"
    for number in range(100):
        cluster.write("n1", resource(f"r{number}"))
    cluster.fire()
    assert cluster.versions()["n1"] == "0.52.0"


def test_one_bad_write_of_a_batch_does_not_hurt_the_others() -> None:
    cluster = started("n1", "n2")
    good = cluster.write("n1", count_up())
    bad = cluster.write("n1", Request("modify", section="nodes", xml=b'<node id="nobody"/>'))
    also_good = cluster.write("n1", resource("vip"))
    cluster.run()
    outcomes = [cluster.outcome("n1", write) for write in (good, bad, also_good)]
    assert [outcome.rc if outcome else None for outcome in outcomes] == [0, 105, 0]
    assert len(cluster.digests()) == 1


def test_changes_are_batched_during_a_disk_write() -> None:
    cluster = started("n1", "n2", "n3")
    cluster["n2"].disk_is_slow = cluster["n3"].disk_is_slow = True
    before = cluster["n2"].patches
    first = cluster.write("n1", resource("first"))
    cluster.run()
    others = [cluster.write(node, resource(f"at-{node}")) for node in ("n1", "n2", "n3")]
    cluster.run()
    assert not has(cluster["n1"], "at-n1")

    cluster.persist("n2")
    cluster.run()

    assert cluster.outcome("n1", first) is not None
    assert all(has(cluster["n3"], f"at-{node}") for node in ("n1", "n2", "n3"))
    assert cluster["n2"].patches == before + 2
    assert cluster.persist("n2"), "and to the disk"
    assert not cluster.persist("n2")
    cluster.run()
    outcomes = [cluster.outcome(node, write) for node, write in zip(("n1", "n2", "n3"), others, strict=True)]
    assert sorted(outcome.version.epoch for outcome in outcomes if outcome is not None) == [2, 3, 4]


def test_a_slow_disk_delays_further_changes_for_a_moment_only() -> None:
    cluster = started("n1", "n2", "n3")
    cluster["n2"].disk_is_slow = cluster["n3"].disk_is_slow = True
    cluster.write("n1", resource("first"))
    cluster.run()
    cluster.write("n1", resource("second"))
    cluster.run(for_ms=50)
    assert not has(cluster["n3"], "second")
    cluster.run(for_ms=50)
    assert has(cluster["n3"], "second")


def test_only_invalid_changes_in_a_batch_are_rejected() -> None:
    cluster = Cluster("n1", "n2", validator=validate)
    cluster.form("n1", "n2")
    cluster.run()
    cluster["n2"].disk_is_slow = True
    cluster.write("n1", resource("first"))
    cluster.run()
    wrong = Request("create", section="resources", xml=b'<primitive id="wrong" clazz="ocf"/>')
    requests = [resource("a"), wrong, resource("a"), resource("b")]
    writes = [cluster.write("n1", request) for request in requests]
    cluster.persist("n2")
    cluster.run()
    cluster["n2"].disk_is_slow = False
    cluster.run()
    assert [cluster["n1"].outcomes[write].rc for write in writes] == [0, 78, 108, 0]
    assert cluster.versions() == {"n1": "0.3.0", "n2": "0.3.0"}


def test_batched_changes_are_remembered_after_a_cluster_restart() -> None:
    cluster = started("n1", "n2", "n3")
    cluster.write("n1", resource("first"))
    together = [cluster.write("n3", resource(f"r{number}")) for number in range(3)]
    while not has(cluster["n2"], "r2") or cluster["n2"].persists:
        assert cluster.step()
    # n3 waits for its answers; the two others have the changes on disk and lose everything else.
    cluster["n1"].disk = cluster["n2"].disk
    cluster.crash("n1")
    cluster.crash("n2")
    cluster.form("n2", "n1", "n3")
    cluster.run(for_ms=5_000)
    assert [cluster["n3"].outcomes[write].rc for write in together] == [0, 0, 0]


@pytest.mark.parametrize("dc", ["n1", "n2"])
@pytest.mark.parametrize("after_boot", [5, 1000], ids=["earlier", "in the same millisecond"])
def test_node_can_write_immediately_after_a_reboot(dc: str, after_boot: int) -> None:
    cluster = started("n1", "n2", "n3")
    for life, incarnation in enumerate((1000, after_boot, after_boot)):
        cluster["n2"].incarnation = incarnation - 1
        cluster.crash("n2")
        cluster.form("n1", "n3")
        cluster.write("n1", resource(f"meanwhile{life}"))
        cluster.run()
        writes = [cluster.write("n2", resource(f"early{life}"))]
        cluster.form(dc, *sorted({"n1", "n2", "n3"} - {dc}))
        cluster.run()
        writes.append(cluster.write("n2", resource(f"late{life}")))
        cluster.run()
        assert [cluster["n2"].outcomes[write].rc for write in writes] == [0, 0]
        assert all(has(cluster["n3"], f"{name}{life}") for name in ("early", "late"))


def test_node_can_write_after_a_reboot_of_the_whole_cluster():
    cluster = started("n1", "n2", "n3")
    for life in range(2):
        for name in ("n1", "n2", "n3"):
            cluster[name].incarnation = 1000
            cluster.crash(name)
        cluster.form("n1", "n2", "n3")
        cluster.run()
        cluster.write("n1", resource(f"made{life}"))
        cluster.run()
        assert has(cluster["n3"], f"made{life}")


@pytest.mark.parametrize("after_boot", [7, 5], ids=["later", "in the same millisecond"])
def test_node_can_write_after_two_reboots_that_its_disk_did_not_record(after_boot: int) -> None:
    cluster = started("n1", "n2", "n3")
    cluster["n2"].incarnation = 1000
    cluster.crash("n2")
    cluster.form("n1", "n2", "n3")
    cluster.write("n2", resource("kept"))
    cluster.run()

    cluster["n2"].incarnation = 5
    cluster.crash("n2")
    cluster.form("n1", "n2", "n3")
    for _ in range(4):
        cluster.write("n2", count_up())
        cluster.run()

    cluster["n2"].incarnation = after_boot
    cluster.crash("n2")
    cluster.form("n2")
    cluster.form("n1", "n3")
    cluster.write("n1", resource("meanwhile"))
    cluster.run()
    cluster.form("n1", "n2", "n3")
    cluster.run()
    cluster.write("n2", resource("late"))
    cluster.run()
    assert has(cluster["n3"], "late")


def test_root_attribute_survives_a_cluster_restart() -> None:
    cluster = started("n1", "n2", "n3")
    write = cluster.write("n2", Request("modify", xml=b'<cib remote-tls-port="9898"/>'))
    cluster.run()
    outcome = cluster.outcome("n2", write)
    assert outcome is not None
    assert (outcome.rc, outcome.kept_on) == (0, 2)
    for name in cluster.nodes:
        cluster.crash(name)
    cluster.form("n1", "n2", "n3")
    cluster.run()
    assert cluster["n3"].replica.document.root.get("remote-tls-port") == "9898"


def test_changes_made_while_the_disk_is_slow_share_its_next_write() -> None:
    cluster = started("n1", "n2", "n3")
    cluster["n1"].disk_is_slow = True
    writes = []
    for number in range(5):
        writes.append(cluster.write("n1", resource(f"r{number}")))
        cluster.run()
    assert cluster.persist("n1")
    assert cluster.persist("n1")
    assert not cluster.persist("n1")
    assert all(cluster.outcome("n1", write) is not None for write in writes)


def test_configuration_is_refused_without_quorum_unless_forced() -> None:
    cluster = Cluster("n1", "n2", "n3")
    cluster.form("n1", writes=False)
    refused = cluster.write("n1", resource("vip"))
    cluster.run()
    outcome = cluster.outcome("n1", refused)
    assert outcome is not None
    assert outcome.rc == 106
    assert "no quorum" in outcome.text
    assert cluster.versions()["n1"] == "0.0.0"
    forced = cluster.write("n1", resource("vip"), force=True)
    cluster.run()
    outcome = cluster.outcome("n1", forced)
    assert outcome is not None
    assert outcome.rc == 0
    assert has(cluster["n1"], "vip")


def test_adding_an_absent_voter_requires_force() -> None:
    """One node can't be a majority of two, so every later change needs force, too, until the other node is there."""
    cluster = Cluster("n1")
    cluster.form("n1")
    entered = [cluster.write("n1", add_node("n1", "n1"))]
    cluster.run()
    writes = [
        cluster.write("n1", add_node("n2", "n2")),
        cluster.write("n1", add_node("n2", "n2"), force=True),
        cluster.write("n1", resource("vip")),
        cluster.write("n1", resource("vip"), force=True),
    ]
    cluster.run()
    outcomes = [outcome for write in [*entered, *writes] if (outcome := cluster.outcome("n1", write)) is not None]
    assert [(outcome.rc == 0, outcome.kept_on) for outcome in outcomes] == [
        (True, 1), (False, 0), (True, 1), (False, 0), (True, 1),
    ]  # fmt: skip
    for refused in (outcomes[1], outcomes[3]):
        assert (
            "2 of the nodes n1, n2 must store the change, but these cannot: n2 (not in this partition)" in refused.text
        )
    assert has(cluster["n1"], "vip")


def test_status_is_written_without_quorum_too() -> None:
    cluster = Cluster("n1", "n2", "n3")
    cluster.form("n1", writes=False)
    write = cluster.write("n1", count_up())
    cluster.run()
    outcome = cluster.outcome("n1", write)
    assert outcome is not None
    assert outcome.rc == 0


def test_late_joiner_requests_the_full_cib() -> None:
    cluster = Cluster("n1", "n2", "n3")
    cluster.form("n1", "n2")
    cluster.write("n1", resource("vip"))
    cluster.run()
    cluster.form("n1", "n2", "n3")
    cluster.run()
    assert has(cluster["n3"], "vip")
    assert len(cluster.digests()) == 1
    assert not cluster["n3"].kept_aside


def test_write_is_applied_once_across_a_dc_change() -> None:
    cluster = started("n1", "n2", "n3")
    write = cluster.write("n3", count_up())
    cluster.deliver("n3", "n1")
    cluster.fire()
    cluster.deliver("n1", "n2")
    cluster.crash("n1")
    cluster.form("n2", "n3")
    cluster.run(for_ms=10_000)
    assert cluster.outcome("n3", write) is not None
    value = cluster["n2"].replica.document.find(
        "/cib/status/node_state[@id='n1']/transient_attributes[@id='n1']/instance_attributes[@id='s']/nvpair[@id='x']"
    )
    assert value is not None
    assert value.get("value") == "value++"
    assert {cluster.versions()[name] for name in ("n2", "n3")} == {"0.0.1"}


def test_next_dc_applies_a_write_lost_with_its_predecessor() -> None:
    cluster = started("n1", "n2", "n3")
    write = cluster.write("n3", resource("vip"))
    cluster.crash("n1")
    cluster.form("n2", "n3")
    cluster.run(for_ms=10_000)
    outcome = cluster.outcome("n3", write)
    assert outcome is not None
    assert outcome.rc == 0
    assert has(cluster["n2"], "vip")


def test_without_a_dc_a_write_ends_with_a_timeout_that_says_so() -> None:
    cluster = Cluster("n1")
    cluster.give("n1", RoleChanged("none"))
    write = cluster.write("n1", count_up())
    cluster.run(for_ms=31_000)
    outcome = cluster.outcome("n1", write)
    assert outcome is not None
    assert outcome.rc == 124
    assert "no DC" in outcome.text


def test_a_patch_of_an_earlier_dc_is_ignored() -> None:
    cluster = started("n1", "n2", "n3")
    cluster.write("n1", resource("old"))
    cluster.fire()
    late = cluster.links[("n1", "n2")].popleft()
    cluster.form("n3", "n2")
    cluster.run()
    cluster.links[("n1", "n2")] = deque([late])
    cluster.run()
    assert not has(cluster["n2"], "old")
    assert any(note.event == "cib.stale" for note in cluster["n2"].notes)


def test_acknowledged_change_beats_an_unacknowledged_one() -> None:
    """A change kept by few in an earlier view must not come back over one that was acknowledged later."""
    cluster = started("n1", "n2", "n3")
    # n1 writes, and only its own disk gets it before it is cut off.
    cluster["n1"].disk_is_slow = cluster["n2"].disk_is_slow = cluster["n3"].disk_is_slow = True
    cluster.write("n1", resource("lost"))
    cluster.fire()
    cluster.links.clear()
    cluster.persist("n1")
    cluster.crash("n1")
    # The others go on and acknowledge another change at the same version number.
    cluster["n2"].disk_is_slow = cluster["n3"].disk_is_slow = False
    cluster.form("n2", "n3")
    write = cluster.write("n2", resource("kept"))
    cluster.run()
    assert cluster.outcome("n2", write) is not None
    # All meet: the acknowledged one wins, the other is kept aside.
    cluster["n1"].disk_is_slow = False
    cluster.form("n1", "n2", "n3")
    cluster.run()
    assert has(cluster["n1"], "kept")
    assert not has(cluster["n1"], "lost")
    assert len(cluster.digests()) == 1
    assert b'id="lost"' in cluster["n1"].kept_aside[0].document


def test_inherited_change_is_committed_only_under_the_new_term() -> None:
    """The classic trap: kept by one in view A, found and kept by a majority in view C, while view B wrote another."""
    cluster = started("n1", "n2", "n3")
    for node in cluster.nodes.values():
        node.disk_is_slow = True
    cluster.write("n1", resource("first"))
    cluster.fire()
    cluster.links.clear()
    cluster.persist("n1")
    for name in ("n1", "n2", "n3"):
        cluster.crash(name)
    # n2 leads n3 and keeps another change on its own disk only.
    cluster.form("n2", "n3")
    for name in ("n2", "n3"):
        while cluster.persist(name):
            pass
    cluster.run()
    cluster.write("n2", resource("second"))
    cluster.fire()
    cluster.links.clear()
    while cluster.persist("n2"):
        pass
    cluster.crash("n2")
    # n1 and n3 meet; whichever history they choose is acknowledged under their own stamp.
    cluster["n1"].disk_is_slow = cluster["n3"].disk_is_slow = False
    cluster.form("n1", "n3")
    write = cluster.write("n1", resource("third"))
    cluster.run()
    assert cluster.outcome("n1", write) is not None
    # n2 returns with its own change: it has to give way.
    cluster["n2"].disk_is_slow = False
    cluster.form("n2", "n1", "n3")
    cluster.run()
    assert all(has(node, "third") for node in cluster.nodes.values())
    assert not has(cluster["n2"], "second")


def test_an_acknowledged_change_wins_over_any_number_of_forced_ones() -> None:
    cluster = started("n1", "n2", "n3")
    cluster.links.clear()
    cluster.form("n1", "n2", "n3")
    cluster.run()
    # n3 is cut off; the others go on in the same history.
    cluster.form("n1", "n2")
    cluster.run()
    acknowledged = cluster.write("n1", resource("kept"))
    cluster.run()
    assert cluster.outcome("n1", acknowledged) is not None
    cluster.form("n3", writes=False)
    for number in range(3):
        cluster.write("n3", resource(f"forced{number}"), force=True)
        cluster.run()
    assert cluster.versions()["n3"] == "0.3.0"
    cluster.form("n3", "n2")
    cluster.run()
    assert has(cluster["n3"], "kept")
    assert not has(cluster["n3"], "forced0")
    assert b"forced2" in cluster["n3"].kept_aside[0].document


def test_forced_changes_of_the_same_term_do_not_win_either() -> None:
    """The partition that forces had the same stamp, so only what was confirmed under it may count."""
    cluster = started("n1", "n2", "n3")
    cluster["n3"].disk_is_slow = True
    cluster.links.pop(("n1", "n3"), None)
    acknowledged = cluster.write("n1", resource("kept"))
    cluster.fire()
    cluster.links.pop(("n1", "n3"), None)
    cluster.run()
    assert cluster.outcome("n1", acknowledged) is not None
    cluster["n3"].disk_is_slow = False
    cluster.form("n3", writes=False)
    for number in range(3):
        cluster.write("n3", resource(f"forced{number}"), force=True)
        cluster.run()
    cluster.form("n3", "n2")
    cluster.run()
    assert has(cluster["n3"], "kept")


def test_forced_changes_stay_when_nobody_wrote_anything_else() -> None:
    cluster = started("n1", "n2", "n3")
    cluster.form("n3", writes=False)
    cluster.write("n3", resource("forced"), force=True)
    cluster.run()
    cluster.form("n1", "n2", "n3")
    cluster.run()
    assert all(has(node, "forced") for node in cluster.nodes.values())


def test_dc_commits_forced_changes_before_acknowledging_new_ones() -> None:
    cluster = Cluster("n1", "n2", "n3")
    cluster.form("n1", "n2", writes=False)
    cluster.run()
    cluster.write("n1", resource("forced"), force=True)
    cluster.run()
    for name in ("n1", "n2"):
        role = RoleChanged(
            "dc" if name == "n1" else "member",
            dc="n1",
            view=cluster.view,
            members=("n1", "n2"),
            votes=("n1", "n2", "n3"),
            quorate=True,
            majority=True,
            config_writes=True,
        )
        cluster.give(name, role)
    cluster.run()
    assert [str(each.version) for each in cluster["n1"].committed] == ["0.1"]
    assert str(cluster["n2"].replica.point.confirmed) == "0.1"
    write = cluster.write("n2", resource("later"))
    cluster.run()
    assert cluster.outcome("n2", write) is not None


def test_full_disk_is_reported_and_blocks_changes() -> None:
    cluster = Cluster("n1", "n2")
    cluster.form("n1", "n2", majority=False)
    cluster.run()
    cluster["n2"].disk_works = False
    first = cluster.write("n1", resource("a"))
    cluster.run()
    outcome = cluster.outcome("n1", first)
    assert outcome is not None
    assert outcome.rc == 124
    assert "No space left on device" in outcome.text
    second = cluster.write("n1", resource("b"))
    cluster.run()
    outcome = cluster.outcome("n1", second)
    assert outcome is not None
    assert outcome.rc != 0
    assert not has(cluster["n1"], "b")
    cluster["n2"].disk_works = True
    cluster.run(for_ms=6_000)
    third = cluster.write("n1", resource("c"))
    cluster.run()
    outcome = cluster.outcome("n1", third)
    assert outcome is not None
    assert outcome.rc == 0


def test_a_version_never_goes_back_when_the_new_dc_missed_status_updates() -> None:
    cluster = Cluster("n1", "n2", "n3")
    cluster.form("n1", "n2")
    cluster.run()
    for _ in range(3):
        cluster.write("n1", count_up())
        cluster.run()
    # n3 becomes DC without having been asked to adopt anything.
    view = {"view": 99, "votes": ("n1", "n2", "n3"), "majority": True, "config_writes": True, "quorate": True}
    for name in ("n2", "n3"):
        role = "dc" if name == "n3" else "member"
        cluster.give(name, RoleChanged(role, dc="n3", members=("n2", "n3"), **view))  # type: ignore[arg-type]
    cluster.run()
    assert cluster.versions()["n2"] == cluster.versions()["n3"] == "0.0.4"
    assert len(cluster.digests("n2", "n3")) == 1


def test_dc_announces_when_a_change_is_durable() -> None:
    cluster = started("n1", "n2", "n3")
    cluster["n1"].committed.clear()
    cluster.write("n1", resource("vip"))
    cluster.run()
    assert [str(each.version) for each in cluster["n1"].committed] == ["0.1"]


def nodes(*names: str) -> Request:
    inside = "".join(f'<node id="{name}" uname="{name}"/>' for name in names)
    return Request("replace", section="nodes", xml=f"<nodes>{inside}</nodes>".encode())


def test_new_voter_needs_majorities_of_the_old_and_new_voter_lists() -> None:
    cluster = started("n1", "n2", "n3", "n4")
    # n4 is in the view but has no vote yet.
    votes = ("n1", "n2", "n3")
    for name in ("n1", "n2", "n3", "n4"):
        role = RoleChanged(
            "dc" if name == "n1" else "member",
            dc="n1",
            view=1,
            members=cluster.members,
            votes=votes,
            quorate=True,
            majority=True,
            config_writes=True,
        )
        cluster.give(name, role)
    cluster.write("n1", nodes("n1", "n2", "n3"))
    cluster.run()
    for name in ("n3", "n4"):
        cluster[name].disk_is_slow = True
    write = cluster.write("n1", nodes("n1", "n2", "n3", "n4"))
    cluster.run()
    assert cluster.outcome("n1", write) is None
    cluster.persist("n4")
    cluster.run()
    assert cluster.outcome("n1", write) is not None


def test_votes_change_one_node_at_a_time() -> None:
    assert vote_change_problem(("a", "b"), ("a", "b", "c", "d"), ("a", "b")) != ""
    assert vote_change_problem(("a", "b"), ("a", "b", "c"), ("a", "b")) == ""
    assert vote_change_problem((), ("a", "b"), ("a", "b")) == ""
    assert vote_change_problem(("a", "b", "b"), ("a", "b", "b", "c"), ("a", "b")) == ""
    assert vote_change_problem(("a", "b", "c"), ("a",), ("a", "b", "c")) == (
        "only one voting node can be added or removed at a time, but this change affects b, c. "
        "Add or remove the nodes in separate steps"
    )


def test_snapshot_requests_back_off_while_the_dc_is_slow_to_reply() -> None:
    cluster = Cluster("n1", "n2")
    cluster.form("n1", "n2")
    member = cluster["n2"].replica

    timers = [member.handle(TimerFired(NEED_TIMER), Milliseconds(0))[-1] for _ in range(5)]

    assert timers == [SetTimer(NEED_TIMER, seconds * 1000) for seconds in (4, 8, 16, 32, 32)]
