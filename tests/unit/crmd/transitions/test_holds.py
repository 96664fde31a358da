"""The evidence from which the DC derives holds, and the limits that the scheduler puts on a recorded hold."""

import pytest
from lxml import etree
from msgspec.structs import replace

from cib.document import Document
from cib.typed_views.claims import records_of
from crmd.claims.evidence import proven_hold
from lrmd.messages import OrderStamp, ResourceState
from pengine.scheduler import schedule
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack_element
from pengine.working_set.holds import is_held_against
from tests.transcripts.pengine.clusters import NOW, read
from tests.unit.crmd.transitions.test_claim_rules import Site

VIEW = 5


def holders(site, *, inherited=False):
    return dict(site.ledger.holders.find(lambda _: inherited))


def test_the_last_holder_outlasts_its_claim_until_another_node_claims_the_resource():
    site = Site()
    for task in ("start", "stop"):
        site.run(task, "app", "n1")
    assert holders(site) == {("n1", "app"): False}

    for task in ("start", "stop"):
        site.run(task, "app", "n2")
    assert holders(site) == {("n2", "app"): False}


def test_only_the_last_primary_holds_the_promoted_role():
    site = Site()
    for node in ("n1", "n2"):
        site.run("start", "app", node, clone_max="2")
    for node in ("n1", "n2"):
        site.run("promote", "app", node, clone_max="2")
        site.run("demote", "app", node)
    assert holders(site) == {("n1", "app"): False, ("n2", "app"): True}


def test_a_holder_from_an_earlier_term_counts_only_if_it_may_be_inherited():
    site = Site()
    site.ledger.holders.known = {"app": {"n1": True}}
    assert (holders(site), holders(site, inherited=True)) == ({}, {("n1", "app"): True})


@pytest.mark.parametrize(
    ("history", "expected"),
    [
        ("start:1", False),
        ("start:1 promote:1", True),
        ("start:1 promote:1 demote:5 stop:5", True),
        ("start:1 promote:1 demote:4", False),
        ("start:1 stop:4", None),
        ("start:1 stop:", None),
        ("start:", None),
        ("monitor:5", None),
        ("monitor:5 stop:5", None),
        ("start:1 monitor:5 stop:5", None),
        ("start:1 migrate_to:1", None),
    ],
)
def test_an_executors_history_proves_a_hold_only_if_no_lost_dc_can_have_moved_the_resource(history, expected):
    site = Site()
    steps = (each.split(":") for each in history.split())
    results = tuple(
        replace(site.result(task, "app", "n1"), stamp=OrderStamp(int(view), 1, "n2", 1) if view else None)
        for task, view in steps
    )
    state = ResourceState("app", results[0].operation.agent, results, (), (), unknown=False)
    assert proven_hold(state, VIEW) is expected


def with_holds(text, *nodes, promoted=""):
    base = "option stonith-enabled=true; primitive fence stonith:fence_sim; node n1 online; primitive db ocf:x:Dummy"
    root = read(f"{base}; {text}".replace("; ", "\n")).root
    for node in nodes:
        holds = etree.SubElement(root.find(f"status/node_state[@uname='{node}']/lrm"), "holds")
        etree.SubElement(holds, "hold", id=f"hold-{node}", node="n1", started="db", promoted=promoted)
    return root


def awaited_fencings(root, task, *, as_run=True):
    synapses = schedule(unpack_element(root, as_run=as_run), NOW).graph.synapses
    fencings = {each.actions[0].id: each.actions[0].node_name for each in synapses if each.actions[0].task == "stonith"}
    (inputs,) = (each.inputs for each in synapses if each.actions[0].task_key.startswith(f"db_{task}"))
    return sorted(fencings[each] for each in inputs if each in fencings)


@pytest.mark.parametrize(
    ("text", "recorded", "expected"),
    [
        ("node n2 lost", ["n2"], []),
        ("node n2 lost", [], ["n2"]),
        ("node n2 lost; node n3 lost", ["n2"], ["n3"]),
        ("node n2 lost; history n2 db start 0", ["n2"], ["n2"]),
        ("node n2 online; attribute n2 terminate=true", ["n2"], ["n2"]),
    ],
    ids=["held", "no record", "second lost node", "active on the lost node", "member"],
)
def test_a_start_waits_for_each_fencing_that_no_valid_hold_covers(text, recorded, expected):
    assert awaited_fencings(with_holds(text, *recorded), "start") == expected


def test_pacemakers_plan_ignores_holds():
    assert awaited_fencings(with_holds("node n2 lost", "n2"), "start", as_run=False) == ["n2"]


@pytest.mark.parametrize(("promoted", "on_lost_node"), [("", "start"), ("db", "promote")])
def test_a_promotion_waits_without_a_hold_on_the_role_or_while_the_lost_node_is_primary(promoted, on_lost_node):
    text = "clone dbs db meta promotable=true; node n2 lost; attribute n1 master-db=5; history n1 db start 0"
    root = with_holds(f"{text}; history n2 db {on_lost_node} 0", "n2", promoted=promoted)
    cluster = read_cluster(unpack_element(root, as_run=True), NOW)
    survivor, lost = cluster.nodes
    (instance,) = survivor.running
    assert is_held_against(cluster, lost, instance, survivor, "start")
    assert not is_held_against(cluster, lost, instance, survivor, "promote")


def test_an_acl_that_hides_a_resource_hides_its_holds():
    document = Document.from_bytes(etree.tostring(with_holds("node n2 lost", "n2")))
    assert [each.tag for each in records_of(document, {"db"})] == ["hold"]
    assert list(records_of(document, {"other"})) == []
