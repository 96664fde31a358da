"""Remote and guest nodes in histories that are played."""

import pytest

from lab.simulator.scenario import connection, primitive
from lab.simulator.stage import DEVICE, Stage

pytestmark = pytest.mark.simulation

MEMBERS = ("a", "b", "c")
REMOTES = ("r1", "r2")


def cib(*, fencing=True):
    """`db` prefers r1, then r2, and runs on no member."""
    connections = "".join(map(connection, REMOTES))
    device = (
        f'<primitive id="{DEVICE}" class="stonith" type="fence_sim"><instance_attributes id="fence-ia">'
        '<nvpair id="hosts" name="pcmk_host_list" value="a b c r1 r2"/><nvpair id="outlet" name="outlet" value="1"/>'
        "</instance_attributes></primitive>"
    )
    scores = {"r1": "100", "r2": "50", **dict.fromkeys(MEMBERS, "-INFINITY")}
    places = "".join(f'<rsc_location id="db-{n}" rsc="db" node="{n}" score="{s}"/>' for n, s in scores.items())
    return f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options">
<nvpair id="fencing" name="stonith-enabled" value="{str(fencing).lower()}"/></cluster_property_set></crm_config>
<nodes>{"".join(f'<node id="{name}" uname="{name}"/>' for name in MEMBERS)}</nodes>
<resources>{device * fencing}{connections}{primitive("db")}</resources><constraints>{places}</constraints>
</configuration><status/></cib>"""


def running(**options):
    stage = Stage(*MEMBERS, cib=cib(**options), remotes=REMOTES)
    stage.boot(*MEMBERS, *REMOTES)
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: stage.where("db") == ["r1"])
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


def test_a_machine_that_nobody_reaches_is_fenced_before_its_service_moves():
    stage = running()

    stage.cut_links("r1")
    stage.run_until(lambda: stage.where("db") == ["r2"])

    assert (fenced(stage), stage.violations) == (["r1"], [])


def test_a_machine_that_only_its_owner_misses_gets_another():
    stage = running()
    owner = stage.remotes["r1"].owner

    stage.cut_links("r1", owner)
    stage.run(15_000)

    assert stage.remotes["r1"].owner not in ("", owner)
    assert (stage.where("db"), stage.started("db"), fenced(stage)) == (["r1"], 1, [])


def test_without_fencing_a_machine_stops_its_service_before_it_is_started_elsewhere():
    stage = running(fencing=False)

    stage.cut_links("r1")
    stage.run_until(lambda: stage.where("db") == ["r2"], 120_000)

    assert stage.violations == []
