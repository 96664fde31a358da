"""The attribute `not-ready` selects among equal nodes, but never bans a node or moves a running service."""

from itertools import product

import pytest

from pengine.causes.scheduler_input_diff import changes
from pengine.explain.resource_placement import explain
from pengine.scheduler import schedule
from pengine.unpack import unpack
from tests.transcripts.pengine.clusters import NOW
from tests.unit.pengine.test_successive import Cluster, document

SERVICE = """
option stonith-enabled=false enable-startup-probes=false
node n1
node n2
node n3
primitive other ocf:heartbeat:Dummy
location other-place other INFINITY n3
history n3 other start 0
primitive vip ocf:heartbeat:IPaddr2
primitive mail systemd:postfix
group g-mail vip mail
"""
STICKY = "defaults rsc resource-stickiness=1"
WIZARD = "location mail-first-node g-mail 1 n1"
N2_LEFT = "state n2 in_ccm=false crmd=offline join=down expected=down"
N1_NOT_READY = "attribute n1 'not-ready=db g-mail'"
PRIMARY = "primitive disk ocf:heartbeat:Filesystem\ncolocation with-disk INFINITY g-mail disk"


def running_on(node, resources=("vip", "mail")):
    return "\n".join(f"history {node} {each} start 0" for each in resources)


def decided(*lines):
    return schedule(unpack(document("\n".join((SERVICE, *lines)), 1)), NOW)


def target(*lines):
    return decided(*lines).placements["mail"].node


@pytest.mark.parametrize("preference", ["", WIZARD])
@pytest.mark.parametrize("cause", [N2_LEFT, "attribute n2 standby=on", "location away mail -INFINITY n2"])
def test_a_failover_prefers_a_ready_node_to_an_idle_or_the_first_one(preference, cause):
    failover = (STICKY, preference, running_on("n2"), cause)
    assert (target(*failover), target(*failover, N1_NOT_READY)) == ("n1", "n3")


def test_the_wizards_preference_still_outranks_load():
    assert target(STICKY, "location mail-first-node g-mail 1 n3") == "n3"
    assert target(STICKY, "location mail-first-node g-mail 1 n3", running_on("n2"), "attribute n2 standby=on") == "n3"


@pytest.mark.parametrize(
    "line",
    [
        "location mine g-mail 1 n1",
        "location mail-first-node g-mail 2 n1",
        "location away g-mail -INFINITY n3",
        "attribute n3 not-ready=g-mail",
        "option health-check-interval=0",
    ],
)
def test_an_entry_neither_bans_a_node_nor_overrides_the_configuration(line):
    assert target(STICKY, N2_LEFT, N1_NOT_READY, line) == "n1"


def test_the_wizards_constraint_still_allows_its_node_in_an_opt_in_cluster():
    assert target("option symmetric-cluster=false", WIZARD, N1_NOT_READY) == "n1"


def test_the_entry_of_another_service_has_no_effect():
    assert target(STICKY, WIZARD, N2_LEFT, "attribute n1 'not-ready=other g-mail2'") == "n1"


@pytest.mark.parametrize("listed", ["g-mail", "disk", "web"])
def test_colocated_resources_avoid_the_node_together(listed):
    web = "primitive web systemd:nginx\ncolocation web-with-disk INFINITY web disk"
    assert target(STICKY, WIZARD, PRIMARY, web, N2_LEFT, f"attribute n1 not-ready={listed}") == "n3"


def test_a_disabled_dependent_does_not_count():
    web = "primitive web systemd:nginx meta target-role=Stopped\ncolocation with-mail INFINITY web g-mail"
    assert target(STICKY, WIZARD, web, N2_LEFT, "attribute n1 not-ready=web") == "n1"


def test_a_remote_node_can_be_not_ready():
    remote = "primitive a1 ocf:pacemaker:remote\nhistory n1 a1 start 0\nstate a1 in_ccm=true"
    assert target(STICKY, remote) == "a1"
    assert target(STICKY, remote, "attribute a1 not-ready=g-mail") == "n2"


def test_without_stickiness_readiness_selects_among_equally_loaded_nodes():
    assert target(WIZARD, N1_NOT_READY) == "n2"
    assert target(WIZARD, running_on("n2")) == "n2"


@pytest.mark.parametrize("strategy", ["default", "balanced", "minimal", "utilization"])
@pytest.mark.parametrize("stickiness", [0, 1])
def test_entries_never_move_a_running_service_nor_cause_a_second_move(strategy, stickiness):
    settings = f"option placement-strategy={strategy}\ndefaults rsc resource-stickiness={stickiness}"
    entries = [
        [f"attribute {node} not-ready=g-mail" for node in nodes.split()] for nodes in ("n1", "n2", "n1 n2", "n3")
    ]
    for lines in product([settings], ["", WIZARD], ["", PRIMARY], ["", "location mine g-mail 2 n1"]):
        resources = ("vip", "mail", "disk") if PRIMARY in lines else ("vip", "mail")
        after = {node: target(*lines, running_on(node, resources)) for node in ("n1", "n2", "n3")}
        for listed in entries:
            assert {node: target(*lines, running_on(node, resources), *listed) for node in after} == after, lines
            first = target(*lines, *listed)
            assert after[first] == first, (lines, listed)


def test_an_incremental_run_uses_an_entry_that_appeared_while_the_service_was_idle():
    cluster = Cluster("\n".join((SERVICE, STICKY, WIZARD, running_on("n2"), "")))
    assert not cluster.after_adding(N1_NOT_READY).graph.synapses
    assert cluster.after_adding(N2_LEFT).placements["mail"].node == "n3"


def test_the_explanation_names_the_service_that_the_node_is_not_ready_for():
    (part,) = explain(decided(STICKY, WIZARD, N2_LEFT, N1_NOT_READY).cluster, "vip").parts
    assert [(each.kind, each.subject, each.node, each.detail) for each in part.causes] == [
        ("tie-ready", "n3", "n1", "g-mail")
    ]


def test_an_entry_is_never_the_cause_of_an_incident():
    before, after = (unpack(document(SERVICE + line, 1)) for line in ("", f"{N1_NOT_READY} load=5"))
    assert [each.event.attribute for each in changes(before, after, ())] == ["load"]
