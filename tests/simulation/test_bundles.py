"""A promoted replica moves, and after each order of that in turn something is lost."""

from itertools import count

import pytest

from lab.simulator.bundles import scores
from lab.simulator.scenario import connection, primitive
from lab.simulator.stage import DEVICE, Stage
from lrmd.messages import outer_name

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


@pytest.mark.long(seconds=3, watches=("crmd/dc/routes.py", "crmd/dc/containers.py"))
@pytest.mark.parametrize("loss", LOSSES)
@pytest.mark.parametrize(("source", "target"), [("b", "c"), ("r1", "c"), ("c", "r1")])
def test_it_arrives_and_nobody_else_is_fenced(source, target, loss):
    for orders in count(1):
        if not moves(source, target, loss, orders):
            break
    assert orders > 5
