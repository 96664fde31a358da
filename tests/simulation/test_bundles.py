"""Moves and failures of a promoted bundle replica, with a fault injected after each action in turn."""

from itertools import count

import pytest

from cib.requests import Request
from cib.values.attribute_names import promotion_score_name
from crmd.messages import ApplyCib, CleanupResource, UpdateAttribute
from lab.simulator.bundles import scores
from lab.simulator.scenario import connection, primitive
from lrmd.messages import outer_name
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage

pytestmark = pytest.mark.simulation

MEMBERS = ("a", "b", "c")
INSIDE, CONTAINER = outer_name("pg", "base-0"), "base-podman-0"
PROMOTED = '<op id="pg-promoted" name="monitor" interval="3s" role="Promoted"/>'
CIB = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options">
<nvpair id="fencing" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes>{"".join(f'<node id="{name}" uname="{name}">{scores(name)}</node>' for name in MEMBERS)}
<node id="r1" uname="r1" type="remote">{scores("r1")}</node></nodes>
<resources><primitive id="{DEVICE}" class="stonith" type="fence_sim"><instance_attributes id="fence-ia">
<nvpair id="hosts" name="pcmk_host_list" value="a b c r1"/><nvpair id="outlet" name="outlet" value="1"/>
</instance_attributes></primitive>{connection("r1")}
<bundle id="base"><meta_attributes id="base-meta">
<nvpair id="base-target" name="container-attribute-target" value="host"/></meta_attributes>
<podman image="base" promoted-max="1"/>{primitive("pg", "", PROMOTED)}</bundle></resources>
<constraints><rsc_location id="home" rsc="base" node="%s" score="100"/>
<rsc_location id="held" rsc="r1" node="b" score="100"/></constraints></configuration><status/></cib>"""


def member_for(stage, host):
    return stage.remotes[host].owner or "b" if host in stage.remotes else host


LOSSES = {
    "the DC": lambda stage, *_: stage.crash_and_view("a"),
    "the source's controller": lambda stage, source, _: stage.kill_controller(member_for(stage, source)),
    "the target's controller": lambda stage, _, target: stage.kill_controller(member_for(stage, target)),
    "the source's executor": lambda stage, source, _: kill_executor(stage, source),
    "the target's executor": lambda stage, _, target: kill_executor(stage, target),
    "the container": lambda stage, *_: [stage.process_dies(host, CONTAINER) for host in stage.where(CONTAINER)],
}


def kill_executor(stage, host):
    stage.all_machines[host].executor.die("SIGKILL")
    if host in MEMBERS:
        stage.at(100, lambda: stage.messaging(host).start_child("lrmd"))


def promoted(stage):
    return [name for name, machine in stage.all_machines.items() if machine.resources.promoted]


def moves(source, target, loss, orders):
    """False where the move has not so many orders."""
    stage = Stage(*MEMBERS, cib=CIB % source, remotes=("r1",))
    stage.boot(*MEMBERS, "r1")
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: promoted(stage) == [source])
    stage.settle()
    before = len(stage.told("order"))
    stage.clients.prefer("base", target)
    stage.run_until(lambda: len(stage.told("order")) >= before + orders or promoted(stage) == [target])
    is_last = promoted(stage) == [target]

    stage.run(3)
    LOSSES[loss](stage, source, target)
    stage.run(12_000)

    story = "\n".join((f"after {orders} orders", *(line for line in stage.trace[-150:] if " fsa: " not in line)))
    assert (promoted(stage), stage.where(CONTAINER), stage.where(INSIDE)) == ([target],) * 3, story
    assert stage.is_settled(), story
    assert (stage.violations, {node for _, node in stage.fence_log} - {"a"}) == ([], set()), story
    return not is_last


@pytest.mark.long(seconds=3, watches=("crmd/dc/remote/", "crmd/dc/remote_lifecycle/"))
@pytest.mark.parametrize("loss", LOSSES)
@pytest.mark.parametrize(("source", "target"), [("b", "c"), ("r1", "c"), ("c", "r1")])
def test_the_move_completes_without_fencing_a_healthy_node(source, target, loss):
    for orders in count(1):
        if not moves(source, target, loss, orders):
            break
    assert orders > 5


def two_replicas(home, *, fencing=False):
    """That on `home` is promoted; the other one is on c."""
    cib = (CIB % home).replace('promoted-max="1"', 'replicas="2" promoted-max="1"')
    bans = (node for node in (*MEMBERS, "r1") if node not in (home, "c"))
    rules = "".join(f'<rsc_location id="not-{n}" rsc="base" node="{n}" score="-INFINITY"/>' for n in bans)
    cib = cib.replace(scores(home), scores(home).replace('"10"', '"200"'))
    cib = cib.replace("</constraints>", f"{rules}</constraints>")
    if fencing:
        cib = cib.replace('<meta_attributes id="base-meta">', f'<meta_attributes id="base-meta">{NEEDS_QUORUM}')
    else:
        cib = cib.replace('"stonith-enabled" value="true"', '"stonith-enabled" value="false"')
    stage = Stage(*MEMBERS, cib=cib, remotes=("r1",))
    stage.boot(*MEMBERS, "r1")
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: promoted(stage) == [home])
    stage.settle()
    return stage, next(name for name in stage.all_machines[home].resources.active if "podman" in name)


def promoted_for(stage, duration_ms):
    """All that were promoted together at some moment."""
    seen = set()
    for _ in range(duration_ms // 20):
        stage.run(20)
        seen.add(tuple(promoted(stage)))
    return seen


NEEDS_QUORUM = '<nvpair id="base-requires" name="requires" value="quorum"/>'
MEANWHILE = {
    "nothing": lambda *_: None,
    "the DC is lost": lambda stage, _: stage.crash_and_view("a"),
    "the host's controller dies": lambda stage, home: stage.kill_controller(member_for(stage, home)),
    "the host's executor dies": kill_executor,
}


@pytest.mark.parametrize("mishap", MEANWHILE)
@pytest.mark.parametrize("home", ["b", "r1"])
def test_no_replica_is_promoted_while_a_failed_container_cannot_stop(home, mishap):
    stage, container = two_replicas(home)
    stage.results[home, container, "monitor"] = stage.results[home, container, "stop"] = (1, 50)
    stage.run_until(lambda: any(f"{container}_stop_0" in text for text in stage.told("result.failed")), 70_000)
    MEANWHILE[mishap](stage, home)

    assert promoted_for(stage, 10_000) == {(home,)}
    assert [each for each in stage.told("order") if "_stop_0" in each and "base-" not in each] == []

    stage.results.clear()
    stage.ask(stage.acting_dc(), CleanupResource(1, "base"))
    assert max(map(len, promoted_for(stage, 10_000))) == 1
    assert (len(promoted(stage)), stage.violations, stage.is_settled()) == (1, [], True)


@pytest.mark.parametrize("fencing", [False, True])
@pytest.mark.parametrize("mishap", MEANWHILE)
def test_a_replica_is_promoted_only_after_the_failed_container_has_stopped(mishap, fencing):
    stage, container = two_replicas("b", fencing=fencing)
    stage.results["b", container, "monitor"], stage.results["b", container, "stop"] = (1, 50), (-1, 4000)
    stage.run_until(lambda: any(f"{container}_stop_0" in text for text in stage.told("order")), 70_000)
    del stage.results["b", container, "monitor"]
    stage.run(100)
    MEANWHILE[mishap](stage, "b")
    stage.ask("c", UpdateAttribute(1, "c", promotion_score_name("pg"), "1000", "reboot"))

    assert ("b", "c") not in promoted_for(stage, 15_000)
    assert (len(promoted(stage)), stage.violations, stage.is_settled()) == (1, [], True)


@pytest.mark.parametrize("fencing", [False, True])
@pytest.mark.parametrize("home", ["b", "r1"])
def test_a_refresh_of_a_bundle_changes_nothing(home, fencing):
    stage, container = two_replicas(home, fencing=fencing)
    stage.results[home, container, "monitor"] = (-1, 500)
    orders = len(stage.told("order"))

    stage.ask("a", CleanupResource(1, "base", refresh=True))

    assert promoted_for(stage, 5000) == {(home,)}
    assert [each for each in stage.told("order")[orders:] if "_monitor_" not in each] == []


def test_a_container_starts_directly_on_its_remote_host_and_returns_there():
    stage = Stage(*MEMBERS, cib=CIB % "r1", remotes=("r1",))
    stage.boot(*MEMBERS, "r1")
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: promoted(stage) == ["r1"])
    assert stage.started(CONTAINER) == 1

    stage.settle()
    stop = b'<rsc_location id="stop" rsc="base"><rule id="all" score="-INFINITY">'
    stop += b'<expression id="any" attribute="#uname" operation="defined"/></rule></rsc_location>'
    stage.ask("a", ApplyCib(1, (Request("create", section="constraints", xml=stop),)))
    stage.run_until(lambda: not stage.where(CONTAINER))
    stage.ask("a", ApplyCib(2, tuple(Request("delete", xpath=f"//*[@id='{name}']") for name in ("home", "stop"))))
    stage.run_until(lambda: promoted(stage))

    assert (promoted(stage), stage.started(CONTAINER)) == (["r1"], 2)
