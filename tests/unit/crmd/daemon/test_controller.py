"""Joins, recovery, fencing, daemon crashes and shutdown in a simulated cluster of controllers."""

import pytest
from msgspec import structs

from cib.property_requests import add_node, set_property
from crmd.events import FromHeartbeat
from crmd.messages import (
    ApplyCib,
    CibApplied,
    CleanupResource,
    ClusterState,
    Done,
    Failed,
    Fence,
    FenceHistory,
    FenceRecords,
    UpdateAttribute,
    WaitIdle,
)
from heartbeat.messages import NodesEmptying, Quorum, QuorumChanged, Transmit
from ipc.status_notices import state_topic
from tests.drivers.simulator.scripted_cluster import SETTINGS, Stage
from tests.unit.crmd.stack import STACK, attributes_of, cib, dummy, everything_runs_once, running_cluster, three, two


def test_a_cluster_starts_elects_one_dc_and_runs_everything_once() -> None:
    cluster = three()

    assert cluster.acting_dc() == "n1"
    assert {cluster.state(name).dc for name in ("n1", "n2", "n3")} == {"n1"}
    everything_runs_once(cluster)
    assert cluster.now < 200


def test_all_replicas_have_the_same_document_when_the_cluster_is_idle() -> None:
    cluster = three()

    digests = {m.controller.core.document.digest() for m in cluster.live() if m.controller}

    assert len(digests) == 1


def test_lone_node_adds_node_entries_and_starts_all_resources() -> None:
    cluster = Stage("n1", "n2", cib=cib(*STACK))
    cluster.boot("n1")
    cluster.install("n1")
    cluster.settle()

    everything_runs_once(cluster)


def test_failover_without_fencing_immediately_follows_the_membership_change() -> None:
    cluster = two()
    victim = cluster.where("b")[0]
    cluster.crash_and_view(victim, detect_ms=1000)
    cluster.run(1000)

    took = cluster.run_until(lambda: bool(cluster.where("b")) and bool(cluster.where("c")))

    assert took < 40
    cluster.settle()
    everything_runs_once(cluster)
    assert cluster.fence_log == []


def test_failover_waits_for_fencing() -> None:
    cluster = two(stonith=True)
    victim = cluster.where("b")[0]
    cluster.fence_ms = 2000
    cluster.crash_and_view(victim, detect_ms=500)

    cluster.run(500 + 1900)
    assert cluster.where("b") == []
    cluster.settle()

    everything_runs_once(cluster)
    assert [target for _, target in cluster.fence_log] == [victim]


def test_pending_fencing_is_reported_until_it_completes() -> None:
    cluster = two(stonith=True)
    victim = cluster.where("b")[0]
    survivor = "n2" if victim == "n1" else "n1"
    cluster.fence_ms = 2000
    cluster.crash_and_view(victim, detect_ms=500)

    def told() -> bool:
        return any(f"node {victim} must be fenced" in text for text in cluster.state(survivor).advice)

    cluster.run(500 + 1900)
    assert told()
    cluster.settle()
    assert not told()


def test_fencing_history_includes_the_reason() -> None:
    cluster = two(stonith=True)
    victim = cluster.where("b")[0]
    survivor = "n2" if victim == "n1" else "n1"
    cluster.crash_and_view(victim)
    cluster.run(3000)
    cluster.settle()
    cluster.ask(survivor, FenceHistory(1), client=9)
    (records,) = [answer for _, client, answer in cluster.answers if client == 9]
    assert isinstance(records, FenceRecords)
    assert [record.why for record in records.records] == ["peer is no longer part of the cluster"]


def test_failed_fencing_blocks_recovery_and_is_retried() -> None:
    cluster = two(stonith=True)
    victim = cluster.where("b")[0]
    cluster.fence_ok = False
    cluster.crash_and_view(victim)
    cluster.run(30_000)

    assert cluster.where("b") == []
    assert len(cluster.fence_log) >= 3

    cluster.fence_ok = True
    cluster.settle(120_000)
    everything_runs_once(cluster)


def test_abandoned_fencing_is_reported_and_retried_after_the_recheck_interval() -> None:
    cluster = two(stonith=True)
    victim = cluster.where("b")[0]
    survivor = "n2" if victim == "n1" else "n1"
    cluster.ask(survivor, ApplyCib(1, (set_property("stonith-max-attempts", "2"),)))
    cluster.ask(survivor, ApplyCib(2, (set_property("cluster-recheck-interval", "5min"),)))
    cluster.run_until(lambda: len(cluster.answers) == 2)
    cluster.settle()
    cluster.fence_ok = False
    cluster.crash_and_view(victim)
    cluster.run(60_000)
    asked = len(cluster.fence_log)
    assert cluster.state(survivor).idle
    assert any(f"node {victim} must be fenced" in text for text in cluster.state(survivor).advice)
    assert state_topic(victim) in cluster.state(survivor).topics

    cluster.fence_ok = True
    cluster.run(300_000)
    assert len(cluster.fence_log) == asked + 1
    everything_runs_once(cluster)
    assert not any("must be fenced" in text for text in cluster.state(survivor).advice)


def test_rejoining_node_causes_no_restart() -> None:
    cluster = two()
    victim = cluster.where("b")[0]
    cluster.crash_and_view(victim)
    cluster.run(1000)
    cluster.settle()
    started = cluster.started("a")

    cluster.boot(victim)
    cluster.install("n1", "n2")
    cluster.settle()

    everything_runs_once(cluster)
    assert cluster.started("a") - started <= 1


def test_the_dc_dies_and_another_takes_over() -> None:
    cluster = three()
    cluster.crash_and_view("n1")
    cluster.run(1100)
    cluster.settle()

    assert cluster.acting_dc() == "n2"
    everything_runs_once(cluster)


def test_clock_skew_from_the_dc_and_its_end_are_logged() -> None:
    cluster = two()
    cluster.set_clock("n2", ahead_ms=90_000)
    cluster.run(6_000)
    cluster.set_clock("n2", ahead_ms=0)
    cluster.run(6_000)

    assert [line.partition(":")[0] for line in cluster.told("clock.apart")] == ["n2"]
    assert "90 s ahead of that of the DC n1, so failure-timeout" in cluster.told("clock.apart")[0]
    assert cluster.told("clock.agrees") == ["n2: this node's clock is in sync with the DC n1 again"]


def test_a_dead_process_is_found_by_its_monitor_counted_and_recovered() -> None:
    cluster = two()
    node = cluster.where("a")[0]
    cluster.process_dies(node, "a")
    cluster.run(11_000)
    cluster.settle()

    everything_runs_once(cluster)
    assert cluster.started("a") == 2
    attributes = attributes_of(cluster, node)
    assert attributes["fail-count-a#monitor_10000"] == "1"
    assert int(attributes["last-failure-a#monitor_10000"]) > 1_700_000_000


def test_failed_start_sets_fail_count_to_infinity_and_causes_failover() -> None:
    cluster = Stage("n1", "n2", cib=cib(dummy("a")))
    cluster.results["n1", "a", "start"] = (1, 20)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()

    assert cluster.where("a") == ["n2"]


def test_a_stop_that_fails_gets_the_node_fenced() -> None:
    cluster = two(stonith=True)
    node = cluster.where("a")[0]
    cluster.results[node, "a", "stop"] = (1, 20)
    cluster.ask(node, UpdateAttribute(1, node, "standby", "on", "forever"))
    cluster.run(5000)
    cluster.settle()

    assert [target for _, target in cluster.fence_log] == [node]
    everything_runs_once(cluster)


def test_standby_moves_resources_away_and_online_reverts_it() -> None:
    cluster = two()
    node = cluster.where("b")[0]
    other = "n2" if node == "n1" else "n1"
    cluster.ask(other, UpdateAttribute(1, node, "standby", "on", "forever"))
    cluster.run(100)
    cluster.settle()

    assert cluster.where("a") == cluster.where("b") == cluster.where("c") == [other]
    assert any(isinstance(reply, Done) for _, _, reply in cluster.answers)


def test_a_configuration_change_made_at_a_member_is_answered_and_acted_on() -> None:
    cluster = two()
    member = "n2"
    cluster.ask(member, ApplyCib(7, (set_property("stop-all-resources", "true"),)))
    cluster.run(200)
    cluster.settle()

    assert any(isinstance(reply, CibApplied) and reply.kept_on == 2 for _, _, reply in cluster.answers)
    assert all(cluster.where(resource) == [] for resource in ("a", "b", "c"))


def test_the_configuration_can_be_changed_after_a_node_was_lost_and_came_back() -> None:
    cluster = two()
    cluster.crash_and_view("n1")
    cluster.settle()
    cluster.boot("n1")
    cluster.install("n1", "n2")
    cluster.settle()
    cluster.ask(cluster.acting_dc(), ApplyCib(9, (set_property("cluster-recheck-interval", "7min"),)))
    cluster.run(500)

    assert [reply for _, _, reply in cluster.answers if isinstance(reply, CibApplied)]


def test_change_aborts_the_transition_and_in_flight_actions_are_awaited() -> None:
    cluster = Stage("n1", "n2", cib=cib(*STACK))
    for node in cluster.names:
        cluster.results[node, "b", "start"] = (-1, 2000)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.run(300)
    cluster.ask("n2", ApplyCib(1, (set_property("stop-all-resources", "true"),)))
    cluster.run(100)

    assert cluster.told("transition.aborted")
    assert cluster.where("b")
    cluster.settle()
    assert all(cluster.where(resource) == [] for resource in ("a", "b", "c"))
    assert cluster.started("c") == 0


@pytest.mark.parametrize("leaver", ["n1", "n2"])
def test_a_node_that_is_stopped_moves_its_resources_first_and_is_not_fenced(leaver: str) -> None:
    cluster = two(stonith=True)
    cluster.stop_node(leaver)
    cluster.run(2000)
    cluster.settle()

    assert any(f"{leaver} leaves; active []" in line for line in cluster.trace)
    assert cluster.fence_log == []
    everything_runs_once(cluster)


def test_a_node_alone_stops_everything_and_leaves() -> None:
    cluster = running_cluster("n1", cib=cib(*STACK))
    cluster.stop_node("n1")
    cluster.run(2000)

    assert any("n1 leaves; active []" in line for line in cluster.trace)


def test_a_node_that_is_stopped_without_a_dc_stops_its_resources_itself() -> None:
    cluster = two()
    cluster.lose_view("n2")
    cluster.stop_node("n2")
    cluster.run(11_000)

    assert any("n2 leaves; active []" in line for line in cluster.trace)


def test_non_voting_node_leaves_without_waiting_for_the_dc() -> None:
    cluster = Stage("n1", "n2", "n3", cib=cib(*STACK))
    cluster.voters = cluster.names[:2]
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    cluster.stop_node("n3")
    cluster.run(1000)

    assert any("n3 leaves; active []" in line for line in cluster.trace)


def test_node_without_membership_stops_resources_in_reverse_start_order() -> None:
    cluster = running_cluster("n1", cib=cib(*STACK))
    mark = len(cluster.trace)
    cluster.lose_view("n1")
    cluster.run(1000)

    stops = [line.split("agent stop ")[1].split()[0] for line in cluster.trace[mark:] if "agent stop" in line]
    assert stops[0] == "c"
    assert stops.index("c") < stops.index("b")
    assert all(cluster.where(resource) == [] for resource in ("a", "b", "c"))


def test_brief_membership_loss_with_fencing_causes_no_restart() -> None:
    cluster = running_cluster("n1", cib=cib(*STACK, stonith=True))
    cluster.lose_view("n1")
    cluster.run(300)
    cluster.install("n1")
    cluster.settle()

    assert [cluster.started(resource) for resource in ("a", "b", "c")] == [1, 1, 1]


def test_local_stops_are_recorded_when_the_node_rejoins() -> None:
    cluster = running_cluster("n1", cib=cib(*STACK))
    cluster.lose_view("n1")
    cluster.run(1000)
    assert all(cluster.where(resource) == [] for resource in ("a", "b", "c"))
    cluster.install("n1")
    cluster.settle()

    everything_runs_once(cluster)


def test_failed_stop_without_membership_requests_a_reset() -> None:
    cluster = running_cluster("n1", cib=cib(dummy("a")))
    cluster.results["n1", "a", "stop"] = (1, 20)
    cluster.lose_view("n1")
    cluster.run(1000)

    assert any("n1 reset:" in line for line in cluster.trace)


def test_the_side_without_quorum_stops_and_the_majority_fences_before_it_recovers() -> None:
    cluster = three(stonith=True)
    loser = cluster.where("b")[0]
    others = [name for name in cluster.names if name != loser]
    cluster.fence_ms = 1500
    cluster.install(loser, lost=tuple(others))
    cluster.install(*others, lost=(loser,))
    cluster.run(1400)

    assert cluster.where("b") == []
    assert not [target for _, target in cluster.fence_log if target in others]
    cluster.run(1000)
    cluster.settle()
    assert cluster.violations == []
    assert cluster.where("b")[0] in others


def test_two_partitions_merge_under_one_dc_and_the_healthy_resources_stay() -> None:
    cluster = three(stonith=True)
    cluster.fence_ok = False
    cluster.install("n1", lost=("n2", "n3"))
    cluster.install("n2", "n3", lost=("n1",))
    cluster.run(3000)
    cluster.fence_ok = True
    before = {resource: cluster.started(resource) for resource in ("a", "b", "c")}

    cluster.install("n1", "n2", "n3")
    cluster.run(500)  # a device is at the reset of n1, which is waited for
    cluster.settle()

    assert cluster.acting_dc() in ("n2", "n3")
    everything_runs_once(cluster)
    assert sum(cluster.started(r) - before[r] for r in before) <= 3


@pytest.mark.parametrize("is_killed", [False, True])
def test_without_fencing_stop_grace_gives_the_other_side_time_to_stop(is_killed: bool) -> None:
    """Also by controllers that take the place of those that waited."""
    settings = structs.replace(SETTINGS, stop_grace_ms=500)
    cluster = Stage("n1", "n2", "n3", cib=cib(*STACK), settings=settings)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    loser = cluster.where("b")[0]
    others = [name for name in cluster.names if name != loser]
    cluster.install(loser, lost=tuple(others))
    cluster.install(*others, lost=(loser,))
    cluster.run(50)
    for name in others if is_killed else ():
        cluster.kill_controller(name, 50)
    cluster.run(350)
    assert cluster.where("b") == []

    cluster.run(1000)
    everything_runs_once(cluster)


def with_stop_grace(*members: str, resources=STACK) -> Stage:
    cluster = Stage("n1", "n2", "n3", cib=cib(*resources), settings=structs.replace(SETTINGS, stop_grace_ms=5000))
    cluster.boot(*members)
    cluster.install(*members)
    return cluster


@pytest.mark.parametrize(("members", "waits"), [(("n1", "n2"), True), (("n1", "n2", "n3"), False)])
def test_stop_grace_applies_to_unseen_nodes(members, waits) -> None:
    cluster = with_stop_grace(*members)
    assert (cluster.run_until(lambda: bool(cluster.where("b"))) >= 5000) == waits


@pytest.mark.parametrize("waits_for", ["emptying", "stop-grace"])
def test_node_without_quorum_delays_starts_but_not_stops(waits_for, monkeypatch) -> None:
    free = '<meta_attributes id="m"><nvpair id="r" name="requires" value="nothing"/></meta_attributes>'
    cluster = with_stop_grace("n1", "n2", "n3", resources=(dummy("a"), dummy("free", meta=free)))
    monkeypatch.setattr(cluster.invariants.orders, "_has_quorum", lambda *_: None)  # it knows no requires=nothing
    cluster.settle()
    (loser,), (gone,) = cluster.where("a"), cluster.where("free")
    (third,) = set(cluster.names) - {loser, gone}
    cluster.power_cut(gone)
    if waits_for == "emptying":
        cluster.give(loser, FromHeartbeat(NodesEmptying((gone,))))
        cluster.at(5000, lambda: cluster.give(loser, FromHeartbeat(NodesEmptying(()))))
    else:
        cluster.install(loser, third, lost=(gone,))
        cluster.run(100)
    cluster.power_cut(third)
    cluster.install(loser, lost=(gone, third))

    assert cluster.run_until(lambda: not cluster.where("a")) < 200
    assert 4500 < cluster.run_until(lambda: cluster.where("free") == [loser]) < 5500


def test_transition_delay_does_not_delay_stops_after_quorum_loss() -> None:
    cluster = three()
    cluster.ask("n1", ApplyCib(1, (set_property("transition-delay", "9s"),)))
    cluster.run(10_000)
    (loser,) = cluster.where("b")
    cluster.install(loser, lost=tuple(name for name in cluster.names if name != loser))
    cluster.run(2)
    cluster.give(loser, FromHeartbeat(QuorumChanged(cluster.quorum_of((loser,)))))
    assert cluster.run_until(lambda: not cluster.where("b")) < 200


def test_cleanup_clears_failures_and_reprobes() -> None:
    cluster = Stage("n1", "n2", cib=cib(dummy("a")))
    cluster.results["n1", "a", "start"] = (1, 20)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    cluster.results.clear()
    cluster.ask("n2", CleanupResource(5, "a"))
    cluster.run(500)
    cluster.settle()

    assert any(isinstance(reply, Done) and reply.id == 5 for _, _, reply in cluster.answers)
    attributes = attributes_of(cluster, "n1")
    assert not [name for name in attributes if name.startswith("fail-count")]


@pytest.mark.parametrize(("name", "node", "refresh"), [("c", "", False), ("c", "n1", True), ("g", "", False)])
def test_cleanup_reaches_the_members_of_a_cloned_group(name: str, node: str, refresh: bool) -> None:
    cluster = Stage("n1", "n2", cib=cib(f'<clone id="c"><group id="g">{dummy("a")}</group></clone>'))
    cluster.results["n1", "a", "start"] = (1, 20)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    cluster.results.clear()
    assert "fail-count-a#start_0" in attributes_of(cluster, "n1")
    cluster.ask("n2", CleanupResource(5, name, node, refresh=refresh))
    cluster.run(500)
    cluster.settle()
    assert attributes_of(cluster, "n1") == {}


def test_a_tool_can_wait_until_the_cluster_is_idle_at_any_node() -> None:
    cluster = two()
    cluster.ask("n2", ApplyCib(1, (set_property("stop-all-resources", "true"),)))
    cluster.ask("n2", WaitIdle(2, 10_000))
    cluster.run(1000)

    assert any(isinstance(reply, ClusterState) and reply.id == 2 for _, _, reply in cluster.answers)


def test_wait_for_idle_times_out() -> None:
    cluster = Stage("n1", "n2", cib=cib(dummy("a")))
    cluster.results["n1", "a", "start"] = (-1, 15_000)
    cluster.results["n2", "a", "start"] = (-1, 15_000)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.run(200)
    cluster.ask("n2", WaitIdle(2, 1000))
    cluster.run(1500)

    assert any(isinstance(reply, Failed) and reply.rc == 124 for _, _, reply in cluster.answers)


def test_a_node_fenced_by_a_tool_is_recovered() -> None:
    cluster = two(stonith=True)
    victim = cluster.where("b")[0]
    cluster.ask("n2" if victim == "n1" else "n1", Fence(3, victim, "off"))
    cluster.run(3000)
    cluster.settle()

    assert any(isinstance(reply, (Done, Failed)) and reply.id == 3 for _, _, reply in cluster.answers)
    everything_runs_once(cluster)


def test_acknowledged_change_survives_a_dc_that_started_without_it() -> None:
    cluster = three()
    cluster.lose_view("n1")
    cluster.install("n2", "n3", lost=("n1",))
    cluster.run(2000)
    cluster.ask("n2", ApplyCib(1, (set_property("cluster-recheck-interval", "77s"),)))
    cluster.run(1000)
    assert any(isinstance(reply, CibApplied) for _, _, reply in cluster.answers)
    for name in ("n2", "n3"):
        cluster.kill_controller(name, restart_ms=9000)
    cluster.install("n1", "n2", "n3")
    cluster.run(8000)
    assert cluster.controller("n1").is_dc, "it waited for the others and went on without them"
    cluster.run(6000)
    cluster.settle()

    for name in cluster.names:
        assert b"77s" in cluster.controller(name).document.to_bytes()


def test_replicas_converge_after_a_node_missed_changes() -> None:
    cluster = three()
    cluster.crash_and_view("n3")
    cluster.run(1100)
    cluster.settle()
    cluster.ask("n1", ApplyCib(1, (set_property("maintenance-mode", "false"),)))
    cluster.run(200)
    cluster.boot("n3")
    cluster.install("n1", "n2", "n3")
    cluster.settle()

    assert len({m.controller.core.document.digest() for m in cluster.live() if m.controller}) == 1


def test_fencing_request_start_and_result_are_each_logged_once() -> None:
    cluster = two(stonith=True)
    cluster.notes.clear()
    cluster.crash_and_view("n2")
    cluster.run(3000)
    cluster.settle()
    told = [note.text for _, _, note in cluster.notes if note.level == "notice" and note.event.startswith("fence.")]

    assert told == [
        "fencing n2 (reboot)",
        "Fencing of n2 requested: peer is no longer part of the cluster",
        "n2 was fenced",
    ]


def test_restart_of_the_last_controller_does_not_repeat_fencing() -> None:
    cluster = two(stonith=True)
    cluster.crash_and_view("n2")
    cluster.run(3000)
    cluster.settle()
    assert [target for _, target in cluster.fence_log] == ["n2"]
    for _ in range(2):
        cluster.kill_controller("n1")
        cluster.run(2000)
        cluster.settle()

    assert len(cluster.fence_log) == 1
    everything_runs_once(cluster)


def test_a_restarted_controller_does_not_wait_for_a_node_that_is_known_to_be_down() -> None:
    cluster = two(stonith=True)
    cluster.ask("n1", ApplyCib(1, (set_property("dc-deadtime", "10min"),)))
    cluster.settle()
    cluster.crash_and_view("n2")
    cluster.run(3000)
    cluster.settle()
    cluster.kill_controller("n1")
    cluster.run(1000)
    assert cluster.told("hold") == []
    assert cluster.state("n1").idle


def test_restart_of_the_last_controller_does_not_fence_a_stopped_node() -> None:
    cluster = two(stonith=True)
    cluster.stop_node("n2")
    cluster.run(3000)
    cluster.settle()
    assert not cluster.machines["n2"].powered
    cluster.kill_controller("n1")
    cluster.run(2000)
    cluster.settle()

    assert cluster.fence_log == []
    everything_runs_once(cluster)


def test_a_node_that_was_fenced_and_came_back_is_fenced_again_when_it_is_lost_again() -> None:
    cluster = two(stonith=True)
    cluster.crash_and_view("n2")
    cluster.run(3000)
    cluster.boot("n2")
    cluster.install("n1", "n2")
    cluster.settle()
    cluster.kill_controller("n1")
    cluster.crash_and_view("n2")
    cluster.run(3000)
    cluster.settle()

    assert [target for _, target in cluster.fence_log] == ["n2", "n2"]
    everything_runs_once(cluster)


def test_a_third_node_joins_without_a_vote_and_gets_one_by_a_configuration_change() -> None:
    cluster = Stage("n1", "n2", "n3", cib=cib(*STACK))
    cluster.voters = cluster.names[:2]
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    assert not any("@n3" in line for line in cluster.trace if "schedule" in line)
    told = "Members without a vote cannot run resources: n3. To add them to the cluster, run 'crm node add n3'."
    assert told in cluster.state("n1").advice

    cluster.ask("n3", ApplyCib(1, (add_node("n3", "n3"),)))
    cluster.run(500)
    cluster.settle()

    assert cluster.voters == cluster.names
    assert sum("votes n1,n2,n3" in line for line in cluster.trace) == 3
    assert told not in cluster.state("n1").advice
    everything_runs_once(cluster)


def test_a_failure_expires_by_itself_and_the_node_may_be_used_again() -> None:
    meta = '<meta_attributes id="a-t"><nvpair id="a-t1" name="failure-timeout" value="20s"/></meta_attributes>'
    cluster = Stage("n1", "n2", cib=cib(dummy("a", meta=meta)))
    cluster.results["n1", "a", "start"] = (1, 20)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    assert "fail-count-a#start_0" in attributes_of(cluster, "n1")

    cluster.results.clear()
    cluster.run(25_000)
    cluster.settle()

    assert "fail-count-a#start_0" not in attributes_of(cluster, "n1")
    everything_runs_once(cluster, "a")


@pytest.mark.parametrize("what", ["quorum", "a member's controller", "the node it came from"])
def test_a_dc_waits_for_the_chosen_cib_whatever_happens_while_it_is_read(what: str) -> None:
    cluster = running_cluster("n1", "n2", "n3", cib=cib(*STACK), large=True)
    cluster.lose_view("n1")
    cluster.install("n2", "n3", lost=("n1",))
    cluster.run(2000)
    cluster.ask("n2", ApplyCib(1, (set_property("cluster-recheck-interval", "77s"),)))
    cluster.run(1000)
    cluster.tempo.apart = (1500, 1500)
    cluster.kill_controller("n2", restart_ms=500)
    cluster.kill_controller("n3", restart_ms=500)
    cluster.install("n1", "n2", "n3")
    cluster.run_until(lambda: bool(cluster.told("join.fetch")))
    assert cluster.acting_dc() == "n1"
    cluster.run(20)  # the document is here and is being read

    if what == "quorum":
        cluster.give("n1", FromHeartbeat(QuorumChanged(Quorum(True, "majority", 3, 3, config_writes=True))))
    elif what == "a member's controller":
        cluster.kill_controller("n2", restart_ms=100)
    else:
        cluster.crash_and_view("n3", detect_ms=300)
    cluster.settle()

    controller = cluster.controller(cluster.acting_dc())
    assert b"77s" in controller.document.to_bytes()
    everything_runs_once(cluster)


def test_consecutive_configuration_changes_are_scheduled_together() -> None:
    cluster = two()
    cluster.run(1000)
    before = len(cluster.graphs)
    for number in range(20):
        cluster.ask("n1", ApplyCib(100 + number, (set_property("cluster-recheck-interval", f"{number + 1}min"),)))
        cluster.run(10)
    first = cluster.graphs[before][0]
    assert first <= cluster.now - 190, "the first is looked at without delay"
    cluster.settle()
    assert len(cluster.graphs) - before <= 4
    controller = cluster.controller("n1")
    assert controller.document.version.epoch >= 20
    assert cluster.now - cluster.graphs[-1][0] < 10, "idle is who has looked at the last one as well"


def test_continuous_configuration_changes_do_not_delay_recovery() -> None:
    cluster = two()
    cluster.run(1000)
    node = cluster.where("a")[0]
    for number in range(3):
        cluster.ask("n1", ApplyCib(100 + number, (set_property("cluster-recheck-interval", f"{number + 1}min"),)))
        cluster.run(10)
    cluster.crash_and_view(node, detect_ms=1)
    took = cluster.run_until(lambda: bool(cluster.where("a")) and cluster.where("a") != [node])
    assert took < 40


def test_voter_list_is_sent_to_members_once() -> None:
    cluster = three()
    told: list[str] = []
    transmit = cluster.transmit

    def counted(sender: str, to: tuple[str, ...], message: Transmit) -> None:
        if b"VotersCommitted" in message.payload:
            told.append(sender)
        transmit(sender, to, message)

    cluster.transmit = counted  # type: ignore[method-assign]
    for number in range(5):
        cluster.ask("n1", ApplyCib(100 + number, (set_property("cluster-recheck-interval", f"{number + 1}min"),)))
        cluster.run(100)
    assert told == []
    cluster.ask("n1", ApplyCib(200, (add_node("n4", "n4"),)))
    cluster.run(100)
    assert told == ["n1"]
