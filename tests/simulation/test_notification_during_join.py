"""A notification that ends during a join must not delay recovery.

The node reports it as running, and no operation result follows. The DC relies on a single reply to learn of its end.
"""

import pytest

from lab.simulator.scenario import connection, primitive
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib

pytestmark = pytest.mark.simulation

MEMBERS = ("n1", "n2", "n3")
NOTIFY_MS = 500
RESOURCES = (
    '<clone id="clone"><meta_attributes id="meta"><nvpair id="notify" name="notify" value="true"/>'
    f'<nvpair id="max" name="clone-max" value="1"/></meta_attributes>{primitive("db")}</clone>{connection("r1")}'
)


def notifying(node):
    """Return a cluster that is restarting `db` on a node, at the moment when a slow notification begins there."""
    bans = "".join(
        f'<rsc_location id="not-{other}" rsc="clone" node="{other}" score="-INFINITY"/>'
        for other in (*MEMBERS, "r1")
        if other != node
    )
    owner = '<rsc_location id="owner" rsc="r1" node="n2" score="100"/>'
    xml = cib(RESOURCES).replace("<constraints/>", f"<constraints>{bans}{owner}</constraints>")
    stage = Stage(*MEMBERS, cib=xml, remotes=("r1",))
    stage.boot(*MEMBERS, "r1")
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: stage.where("db") == [node])
    stage.settle()
    stage.results[node, "db", "notify"] = (0, NOTIFY_MS)
    stage.process_dies(node, "db")
    stage.trace.clear()
    stage.run_until(lambda: any("agent notify db" in line for line in stage.trace))
    return stage


@pytest.mark.parametrize("remaining_ms", range(2, 9))
@pytest.mark.parametrize("node", MEMBERS[:2])
def test_on_a_member(node, remaining_ms):
    stage = notifying(node)
    stage.run(NOTIFY_MS - remaining_ms)

    stage.install(*MEMBERS)
    stage.run(10_000)

    assert stage.where("db") == [node]


def test_on_a_remote_node_while_another_member_is_slow_to_join():
    stage = notifying("r1")
    assert (stage.acting_dc(), stage.remotes["r1"].owner) == ("n1", "n2")
    stage.install(*MEMBERS)
    stage.run_until(lambda: stage.state("n1").fsa_state == "S_FINALIZE_JOIN")

    stage.stall_controller("n3")
    stage.run(NOTIFY_MS + 100)
    stage.resume_controller("n3")
    stage.run(10_000)

    assert stage.where("db") == ["r1"]
