"""Scripted scenarios with remote and guest nodes."""

import pytest

from cib.requests import Request
from cib.status import update_remote_state
from cib.typed_views.status_view import remote_states
from crmd.dc.action_execution import Execution
from crmd.member.reachability_probes import Pings
from crmd.messages import ApplyCib, CleanupResource, Fence
from crmd.peer_messages import RemoteState
from heartbeat.messages import ClusterSettings
from heartbeat.supervision.supervisor import HANG_MS
from lab.simulator.nodes.remote_links import SimulatedLink
from lab.simulator.scenario import GUEST, LAUNCHER, connection, launcher, primitive
from lrmd.messages import AgentName, Finished, Operation, OperationStatus
from tests.drivers.simulator.many_remotes import DEADTIME_MS, lose_a_member, started
from tests.drivers.simulator.scripted_cluster import DEVICE, SETTINGS, Stage

pytestmark = pytest.mark.simulation

MEMBERS = ("a", "b", "c")
REMOTES = ("r1", "r2")


def cib(remotes, *, fencing=True, live=False):
    """`db` prefers the first of them, and runs on no member."""
    connections = "".join(launcher(live=live) if name == GUEST else connection(name) for name in remotes)
    device = (
        f'<primitive id="{DEVICE}" class="stonith" type="fence_sim"><instance_attributes id="fence-ia">'
        '<nvpair id="hosts" name="pcmk_host_list" value="a b c r1 r2"/><nvpair id="outlet" name="outlet" value="1"/>'
        "</instance_attributes></primitive>"
    )
    scores = {remotes[0]: "100", **dict.fromkeys(MEMBERS, "-INFINITY")}
    places = "".join(f'<rsc_location id="db-{n}" rsc="db" node="{n}" score="{s}"/>' for n, s in scores.items())
    return f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options">
<nvpair id="fencing" name="stonith-enabled" value="{str(fencing).lower()}"/></cluster_property_set></crm_config>
<nodes>{"".join(f'<node id="{name}" uname="{name}"/>' for name in MEMBERS)}</nodes>
<resources>{device * fencing}{connections}{primitive("db")}</resources><constraints>{places}</constraints>
</configuration><status/></cib>"""


def running(remotes=REMOTES, settings=SETTINGS, **options):
    stage = Stage(*MEMBERS, cib=cib(remotes, **options), settings=settings, remotes=remotes)
    stage.boot(*MEMBERS, *remotes)
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: stage.where("db") == [remotes[0]])
    stage.settle()
    return stage


def fenced(stage):
    return [target for _, target in stage.fence_log]


def test_the_loss_of_the_connecting_member_stops_nothing():
    stage = running()
    owner = stage.remotes["r1"].owner

    stage.crash_and_view(owner)
    stage.run(10_000)

    assert stage.remotes["r1"].owner not in ("", owner)
    assert (stage.where("db"), stage.started("db"), fenced(stage)) == (["r1"], 1, [owner])


def test_an_unreachable_remote_node_is_fenced_before_its_service_moves():
    stage = running()

    stage.cut_links("r1")
    stage.run_until(lambda: stage.where("db") == ["r2"])

    assert (fenced(stage), stage.violations) == (["r1"], [])


def test_recovery_does_not_wait_for_a_manually_fenced_remote_node():
    stage = running()

    stage.ask("a", Fence(1, "r1", "off"))
    took_ms = stage.run_until(lambda: stage.where("db") == ["r2"])
    assert took_ms < 2000

    stage.run(8000)
    stage.boot("r1")
    stage.run_until(lambda: stage.where("db") == ["r1"])
    assert (fenced(stage), stage.violations) == (["r1"], [])


def test_a_remote_node_that_only_its_owner_cannot_reach_gets_a_new_owner():
    stage = running()
    owner = stage.remotes["r1"].owner

    stage.cut_links("r1", owner)
    stage.run(15_000)

    assert stage.remotes["r1"].owner not in ("", owner)
    assert (stage.where("db"), stage.started("db"), fenced(stage)) == (["r1"], 1, [])


def test_without_fencing_a_remote_node_stops_its_service_before_the_failover():
    stage = running(fencing=False)

    stage.cut_links("r1")
    stage.run_until(lambda: stage.where("db") == ["r2"], 120_000)

    assert stage.violations == []


@pytest.mark.parametrize("is_dc", [True, False])
def test_without_fencing_a_lease_outlasts_a_controller_that_hangs(is_dc):
    stage = running(fencing=False)
    owner = stage.acting_dc() if is_dc else another(stage.acting_dc())
    stage.clients.prefer("r1", owner)
    stage.run(3_400)

    stage.stall_controller(owner)
    stage.run(HANG_MS)
    stage.kill_controller(owner)
    stage.run(30_000)

    assert (stage.where("db"), stage.started("db")) == (["r1"], 1)


def test_a_remote_node_that_left_its_service_running_in_maintenance_is_not_assumed_empty():
    stage = running(fencing=False)
    stage.clients.set_maintenance(on=True)
    stage.run(3_000)
    stage.remotes["r1"].stop_messaging()
    stage.run(3_000)

    stage.clients.set_maintenance(on=False)
    stage.run(120_000)

    assert stage.where("db") == ["r1"]
    assert any("stonith_admin --confirm=r1" in line for line in stage.state(stage.acting_dc()).advice)


def test_the_lease_applies_again_after_maintenance():
    stage = running(fencing=False)
    for on in (True, False):
        stage.clients.set_maintenance(on=on)
        stage.run(3_000)

    stage.cut_links("r1")
    stage.run_until(lambda: stage.where("db") == ["r2"], 120_000)

    assert stage.violations == []


def feature_sets(stage):
    return {stage.controller(each.name).document.root.get("crm_feature_set") for each in stage.live()}


def test_one_of_two_members_uses_a_remote_node_and_records_that_for_release_1_2():
    stage = Stage("a", "b", cib=cib(REMOTES, fencing=False).replace('<node id="c" uname="c"/>', ""), remotes=REMOTES)
    stage.boot("a", *REMOTES)
    stage.run(10)
    stage.install("a")

    stage.run_until(lambda: stage.where("db") == ["r1"])

    assert feature_sets(stage) == {"3.20.5.1"}


def test_a_remote_node_that_release_1_2_marked_as_unused_is_connected():
    stage = Stage(*MEMBERS, cib=cib(REMOTES, fencing=False), remotes=REMOTES)
    stage.boot(*MEMBERS)
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run(120_000)
    mark = update_remote_state("r1", absent="its first use waits until more than half of the nodes are up")

    stage.ask("a", ApplyCib(1, (mark,)))
    stage.clients.prefer("r1", "a")
    stage.run(10_000)

    assert not any("first use" in each.absent for each in remote_states(stage.controller("a").document))


@pytest.mark.parametrize("is_reached", [True, False])
def test_a_remote_node_is_probed_or_fenced_at_its_first_use_however_late(is_reached):
    text = (
        cib(REMOTES)
        .replace('<node id="c" uname="c"/>', "")
        .replace('node="a" score="-INFINITY"', 'node="a" score="200"')
    )
    held = '<nvpair id="held" name="maintenance-mode" value="true"/></cluster_property_set>'
    stage = Stage("a", "b", cib=text.replace("</cluster_property_set>", held), remotes=REMOTES)
    stage.boot("a", *REMOTES)
    stage.remotes["r1"].resources.mark_running("db")
    stage.run(10)
    stage.install("a")
    stage.run(3_000)
    stage.boot("b")
    stage.run(10)
    stage.install("a", "b")
    stage.run(3_000)

    if not is_reached:
        stage.cut_links("r1")
    stage.clients.set_maintenance(on=False)
    stage.run_until(lambda: "a" in stage.where("db"), 120_000)

    assert (stage.where("db"), "r1" in fenced(stage)) == (["a"], not is_reached)


@pytest.mark.parametrize("count", [30, pytest.param(300, marks=pytest.mark.long(seconds=20, watches=("remoted/",)))])
def test_the_connections_of_a_lost_member_fail_over_immediately(count):
    loss = lose_a_member(started(count), dc=True)

    assert (loss.connections, loss.disturbed) == (count // 3, 0)
    assert loss.to_owned_ms < 2000


def test_a_busy_member_does_not_abandon_the_last_of_many_connections(monkeypatch):
    cluster, free_at, pings = started(60), {}, []
    shaken_hands = SimulatedLink._shaken_hands  # noqa: SLF001

    def in_turn(link):
        member, now = link.member.process, cluster.world.now
        free_at[member] = max(free_at.get(member, 0), now) + 1500
        member.later(free_at[member] - now, lambda: shaken_hands(link))

    monkeypatch.setattr(SimulatedLink, "_shaken_hands", in_turn)
    monkeypatch.setattr(Pings, "start", lambda _self, question, _now: pings.append(question))
    loss = lose_a_member(cluster, dc=False)

    assert loss.to_owned_ms > DEADTIME_MS
    assert (loss.disturbed, pings) == (0, [])


def test_an_unreachable_remote_node_is_used_again_when_it_responds():
    stage = running(fencing=False)
    stage.cut_links("r1")
    stage.run(20_000)

    stage.network.heal()

    assert stage.run_until(lambda: stage.where("db") == ["r1"]) < 10_000


@pytest.mark.parametrize("fencing", [True, False])
def test_members_that_once_failed_to_connect_take_over_from_a_lost_owner(fencing):
    stage = running(fencing=fencing)
    owner = stage.remotes["r1"].owner
    last = next(name for name in MEMBERS if name != owner)
    stage.cut_links("r1", *(name for name in MEMBERS if name != last))
    stage.run(15_000)
    stage.clients.prefer("r1", next(name for name in MEMBERS if name not in (owner, last)))
    stage.run(10_000)
    assert stage.remotes["r1"].owner == last
    stage.network.heal()

    stage.crash_and_view(last)
    stage.run(20_000)

    assert (stage.where("db"), stage.started("db"), "r1" in fenced(stage)) == (["r1"], 1, False)
    assert not any("r1" in each for each in stage.told("fence.asked"))


def test_an_owner_without_quorum_gives_the_majority_time_to_take_over():
    stage = running(fencing=False)
    owner = stage.remotes["r1"].owner

    stage.install(owner)
    stage.run(1_000)
    stage.install(*(name for name in MEMBERS if name != owner))
    stage.run(40_000)

    assert stage.remotes["r1"].owner not in ("", owner)
    assert (stage.where("db"), stage.started("db")) == (["r1"], 1)


def test_an_owner_without_quorum_also_waits_for_the_majoritys_stop_grace():
    stage = running(fencing=False, settings=ClusterSettings(1000, stop_grace_ms=13_000))
    owner = stage.remotes["r1"].owner
    others = tuple(name for name in MEMBERS if name != owner)

    stage.install(owner, lost=others)
    stage.install(*others, lost=(owner,))
    stage.run(40_000)

    assert stage.remotes["r1"].owner in others
    assert (stage.where("db"), stage.started("db")) == (["r1"], 1)


def test_an_owner_without_quorum_stops_the_resources_if_no_member_takes_over():
    stage = running()

    stage.install(stage.remotes["r1"].owner)

    assert stage.run_until(lambda: not stage.where("db")) < 10_000


def test_another_member_completes_a_remote_nodes_shutdown_if_its_owner_is_lost():
    stage = running()
    stage.results["r1", "db", "stop"] = (-1, 2_000)
    stage.remotes["r1"].stop_messaging()
    stage.run(500)

    stage.kill_controller(stage.remotes["r1"].owner)
    stage.run_until(lambda: stage.where("db") == ["r2"] and stage.remotes["r1"].daemon is None)

    assert (fenced(stage), stage.violations) == ([], [])


def test_restarting_the_remote_daemon_in_maintenance_stops_no_resource():
    stage = running()
    stage.clients.set_maintenance(on=True)
    stage.run(3_000)
    stage.remotes["r1"].stop_messaging()
    stage.run(10_000)
    stage.remotes["r1"].start_messaging()
    stage.run(2_000)

    stage.clients.set_maintenance(on=False)
    stage.run(10_000)

    assert stage.remotes["r1"].owner
    assert (stage.where("db"), stage.started("db"), fenced(stage)) == (["r1"], 1, [])


def another(name):
    return next(each for each in MEMBERS if each != name)


@pytest.mark.parametrize("how", ["prefer", "standby", "stop"])
def test_a_planned_move_of_a_connection_restarts_nothing(how):
    stage = running()
    owner = stage.remotes["r1"].owner

    {
        "prefer": lambda: stage.clients.prefer("r1", another(owner)),
        "standby": lambda: stage.clients.set_standby(owner, on=True),
        "stop": lambda: stage.stop_node(owner),
    }[how]()
    stage.run(5_000)

    assert stage.remotes["r1"].owner not in ("", owner)
    assert (stage.where("db"), stage.started("db"), fenced(stage)) == (["r1"], 1, [])


@pytest.mark.parametrize(("live", "starts"), [(True, 1), (False, 2)])
def test_a_guest_moves_together_with_its_resources(live, starts):
    stage = running((GUEST,), live=live)
    target = another(stage.where(LAUNCHER)[0])

    stage.clients.prefer(LAUNCHER, target)
    stage.run(5_000)

    assert (stage.where(LAUNCHER), stage.remotes[GUEST].owner) == ([target], target)
    assert (stage.where("db"), stage.started("db"), stage.violations) == ([GUEST], starts, [])


def test_a_guest_is_started_elsewhere_when_its_host_is_fenced():
    stage = running((GUEST,))
    (host,) = stage.where(LAUNCHER)

    stage.crash_and_view(host)
    stage.run_until(lambda: stage.where("db") == [GUEST])

    assert fenced(stage) == [host]


def test_an_unreachable_guest_is_restarted_without_a_fence_device():
    stage = running((GUEST,))

    stage.cut_links(GUEST)
    stage.run_until(lambda: not stage.where("db"))
    stage.network.heal()
    stage.run_until(lambda: stage.where("db") == [GUEST])

    assert (stage.started(LAUNCHER), fenced(stage)) == (2, [])


@pytest.mark.parametrize("is_reached", [True, False])
@pytest.mark.parametrize("stop", [(1, 50), (-1, 4000)], ids=["fails", "slow"])
def test_a_service_leaves_a_failed_guest_only_after_the_guest_has_stopped(stop, is_reached):
    stage = running((GUEST, "r2"), fencing=False)
    (host,) = stage.where(LAUNCHER)
    stage.results[host, LAUNCHER, "stop"] = stop

    if is_reached:
        stage.results[host, LAUNCHER, "monitor"] = (1, 50)
    else:
        stage.cut_links(GUEST)
    stage.run_until(lambda: any(f"{LAUNCHER}_stop_0" in text for text in stage.told("order")))
    stage.results.pop((host, LAUNCHER, "monitor"), None)
    stage.network.heal()
    stage.run(100)
    stage.clients.prefer("db", "r2")
    stage.run(10_000)  # less than the guest's lease

    assert (stage.where("db"), stage.violations) == ([GUEST if stop[0] == 1 else "r2"], [])
    assert stage.remotes["r2"].owner


@pytest.mark.parametrize("fencing", [False, True])
def test_refreshing_a_guests_virtual_machine_starts_no_resource_twice(fencing):
    stage = running((GUEST, "r2"), fencing=fencing)
    (host,) = stage.where(LAUNCHER)
    stage.results[host, LAUNCHER, "monitor"] = (-1, 500)

    stage.ask("a", CleanupResource(1, LAUNCHER, refresh=True))
    stage.run(10_000)

    assert (stage.where("db"), stage.started("db"), stage.started(LAUNCHER), stage.violations) == ([GUEST], 1, 1, [])


@pytest.mark.parametrize("live", [False, True])
def test_a_guest_that_died_during_a_refresh_is_restarted(live):
    stage = running((GUEST, "r2"), live=live)
    (host,) = stage.where(LAUNCHER)

    stage.ask("a", CleanupResource(1, LAUNCHER, refresh=True))
    stage.process_dies(host, LAUNCHER)

    stage.run_until(lambda: stage.started("db") == 2)
    stage.settle()
    assert stage.violations == []


def test_a_controller_crash_on_the_host_stops_nothing_in_a_guest():
    stage = running((GUEST,))

    stage.kill_controller(stage.where(LAUNCHER)[0])
    stage.run(10_000)

    assert stage.remotes[GUEST].owner
    assert (stage.where("db"), stage.started("db"), stage.started(LAUNCHER)) == ([GUEST], 1, 1)


@pytest.mark.parametrize("claimed", [False, True])
def test_the_loss_of_the_member_to_which_a_connection_moves_stops_nothing(claimed):
    stage = running()
    owner = stage.remotes["r1"].owner
    target = next(name for name in MEMBERS if name not in (owner, stage.acting_dc()))
    stage.clients.prefer("r1", target)
    stage.run_until(lambda: any("r1_migrate_from_0" in each for each in stage.told("order")))
    stage.run_until(lambda: not claimed or stage.remotes["r1"].owner == target)

    stage.crash_and_view(target)
    stage.run(15_000)

    assert stage.remotes["r1"].owner not in ("", target)
    assert (stage.where("db"), stage.started("db"), fenced(stage)) == (["r1"], 1, [target])


@pytest.mark.parametrize("node", ["r2", "nowhere-0"])
def test_a_remote_node_is_not_trusted_about_a_bundle_that_was_not_placed_there(monkeypatch, node):
    agent = AgentName("ocf", "heartbeat", "Dummy")
    start = Operation(f"invented@{node}", agent, "start", 0, 1000, {}, container="box")
    done = Finished(1, 1, start, None, 0, OperationStatus.DONE, "", "", 0, 0, 0, 0)
    taken_over = []
    take_over = Execution.take_over

    def invents(life, number, table, unrecorded, *more):
        return RemoteState(life, number, table, (*unrecorded, done), *more)

    def notes(self, parts, *more):
        taken_over.append(set(parts))
        take_over(self, parts, *more)

    monkeypatch.setattr("remoted.machine.RemoteState", invents)
    monkeypatch.setattr(Execution, "take_over", notes)

    stage = running()

    assert [nodes for nodes in taken_over if "r1" in nodes] == [{"r1"}]
    assert (stage.where("db"), fenced(stage)) == (["r1"], [])


def delete(stage, name):
    """As `crm --force configure delete` does, with the constraints that name it."""
    root = stage.controller(stage.acting_dc()).document.root
    named = (*root.xpath(f"configuration/constraints/*[@*='{name}']/@id"), name)
    requests = tuple(Request("delete", xpath=f"/cib/configuration/*/*[@id='{each}']") for each in named)
    stage.ask(stage.acting_dc(), ApplyCib(1, requests))


@pytest.mark.parametrize(
    ("remotes", "name", "controller_dies", "resets"),
    [(REMOTES, "r1", False, []), (REMOTES, "r1", True, ["r1"]), ((GUEST, "r2"), LAUNCHER, True, [])],
)
def test_a_service_moves_when_its_node_is_deleted(remotes, name, controller_dies, resets):
    stage = running(remotes)
    owner = stage.remotes[remotes[0]].owner

    delete(stage, name)
    if controller_dies:
        stage.run(8)
        stage.kill_controller(owner)
    stage.run(15_000)

    assert (stage.where("db"), stage.where(LAUNCHER), stage.violations, fenced(stage)) == (["r2"], [], [], resets)


@pytest.mark.parametrize("still_ms", [3000, 4200, 6000])
def test_a_stalled_dc_does_not_fence_a_remote_node_without_probing_it(still_ms):
    stage = running()
    stage.clients.prefer("r1", "b")
    stage.run_until(lambda: stage.remotes["r1"].owner == "b")
    stage.settle()

    stage.cut_links("r1", "b")
    stage.run(500)
    stage.stall_controller("a")
    stage.run(still_ms)
    stage.resume_controller("a")
    stage.run(10_000)

    assert (fenced(stage), stage.where("db"), stage.started("db")) == ([], ["r1"], 1)
