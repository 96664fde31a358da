"""Which nodes could take over a service, given a CIB and the facts that the nodes report."""

import pytest
from lxml import etree

from cib.document import Document
from manage.drill.forecast_inputs import Evidence
from manage.drill.quorum import Votes
from manage.health.failover_readiness import readiness
from manage.health.failover_readiness.fencing import FencingReadiness
from manage.health.failover_readiness.findings import about_failover
from manage.health.failover_readiness.node_facts import Listener, NodeFacts, ResourceFacts, Unmet
from manage.health.failover_readiness.readiness import Observed, assess_failover
from manage.health.node_checks.database_replication import about_replication
from manage.state.status.conditions import cluster_of
from manage.state.status.model import FencingView
from manage.state.status.service_status import read_status_with_services
from stonith.messages import FencingState
from tests.transcripts.pengine.clusters import NOW, read

PAIR = """
option cluster-infrastructure=pacekeeper
cib dc-uuid=id-n1
node n1
node n2
defaults rsc resource-stickiness=100 migration-threshold=3
primitive f1 stonith:fence_ipmilan params pcmk_host_list=n1 ip=192.0.2.1
primitive f2 stonith:fence_ipmilan params pcmk_host_list=n2 ip=192.0.2.2
"""
SITE = f"""{PAIR}
primitive fs ocf:heartbeat:Filesystem
primitive web ocf:heartbeat:nginx
group site fs web
history n1 fs start 0
history n1 web start 0
"""
DATABASE = f"""{PAIR}
primitive db ocf:heartbeat:pgsql
clone dbs db meta promotable=true
history n1 db promote 0
attribute n1 master-db=1000
"""
REPLICA = f"{DATABASE}history n2 db start 0\n"
OTHER = "primitive other ocf:heartbeat:Dummy\n"
APART = f"{OTHER}history n2 other start 0\ncolocation apart -INFINITY site other"


def document_of(text):
    return Document.from_bytes(etree.tostring(read(text).root))


def facts(**resources):
    return NodeFacts(dict.fromkeys(("fs", "web", "db", "other", "f1", "f2"), ResourceFacts()) | resources)


def assess(text, nodes=None, **observed):
    """Return the first service's result, and its findings as text."""
    document = document_of(text)
    every = {name: each for name, each in (dict.fromkeys(("n1", "n2", "n3"), facts()) | (nodes or {})).items() if each}
    services = read_status_with_services(document, NOW).services
    result = assess_failover(document, services, Observed(every, **observed), NOW)[0]
    return result, "\n".join(f"{each.code} {each.line(NOW)}" for each in about_failover([result]))


PLACEMENTS = {
    "healthy": (SITE, "ready", "site passed the failover checks on n2"),
    "pinned": (f"{SITE}location pin site -INFINITY n2", "pinned", ""),
    "pinned-member": (f"{SITE}location pin web -INFINITY rule #uname ne n1", "pinned", ""),
    "opt-in": (f"{SITE}option symmetric-cluster=false\nlocation home site 0 n1", "pinned", ""),
    "with-pinned": (
        f"{SITE}{OTHER}history n1 other start 0\nlocation pin other -INFINITY n2\ncolocation c INFINITY site other",
        "pinned",
        "",
    ),
    "standby": (f"{SITE}attribute n2 standby=on", "blocked", ""),
    "ban": (f"{SITE}location cli-ban-site-on-n2 site -INFINITY n2", "blocked", "'crm resource clear site'"),
    "ping": (f"{SITE}attribute n1 pingd=1\nlocation net site -INFINITY rule pingd not_defined", "blocked", "net"),
    "fail-count": (f"{SITE}attribute n2 fail-count-web=3", "blocked", "'crm resource cleanup web n2'"),
    "probe": (f"{SITE}history n2 web monitor 5 expected=7", "blocked", "resources.no-failover-node WARNING"),
    "quorum": (f"{SITE}node n3 offline", "blocked", "no quorum without n1"),
    "replica": (f"{REPLICA}attribute n2 master-db=100", "ready", "dbs passed the failover checks on n2"),
    "no-score": (REPLICA, "blocked", "db has no promotion score"),
    "negative": (f"{REPLICA}attribute n2 master-db=-INFINITY", "blocked", "promotion score -INFINITY"),
    "stale": (f"{REPLICA}attribute n2 master-db=1 db-data-status=DISCONNECT", "blocked", "not replicating"),
    "fixed-primary": (f"{REPLICA}location pin dbs -INFINITY n2 role=Promoted", "pinned", ""),
}


@pytest.mark.parametrize("simulated_max", [0, readiness.SIMULATED_MAX])
@pytest.mark.parametrize("case", PLACEMENTS)
def test_placement_with_and_without_the_drill(case, simulated_max, monkeypatch):
    monkeypatch.setattr(readiness, "SIMULATED_MAX", simulated_max)
    text, state, reported = PLACEMENTS[case]
    result, lines = assess(text)
    assert result.state == state
    assert reported in lines if reported else not lines


def test_anti_colocation_is_simulated_or_not_checked(monkeypatch):
    assert "the drill predicts no recovery" in assess(SITE + APART)[1]
    monkeypatch.setattr(readiness, "SIMULATED_MAX", 0)
    assert assess(SITE + APART)[0].state == "not-checked"


def test_a_tie_breaker_blocks_the_failover_from_its_node():
    assert "no quorum" in assess(SITE, evidence=Evidence(votes=Votes(two_node=False, tie_breakers=("n1",))))[1]


def test_broken_sbd_blocks_the_failover_unless_another_device_can_fence():
    assert assess(SITE.replace("fence_ipmilan", "fence_sbd"), is_sbd_broken=True)[0].state == "blocked"
    assert assess(f"{SITE}primitive sbd stonith:fence_sbd", is_sbd_broken=True)[0].state == "ready"


def unmet(certainty, resource="web"):
    return facts(**{resource: ResourceFacts([Unmet("file", "/x", "/x is bad", certainty, "a secret line")])})


def listening(address):
    serving = facts(web=ResourceFacts(listeners=[Listener("192.0.2.9", 80, "nginx")]))
    return {"n1": serving, "n2": NodeFacts(facts().resources, [Listener(address, 80, "other")])}


@pytest.mark.parametrize(
    ("nodes", "state", "code"),
    [
        ({"n1": unmet("certain"), "n2": unmet("certain")}, "blocked", "blocked WARNING"),
        ({"n2": unmet("if-different")}, "blocked", "blocked WARNING"),
        ({"n1": unmet("if-different"), "n2": unmet("if-different")}, "ready", "ok OK"),
        ({"n2": unmet("not-checked")}, "not-checked", "partly-checked NOT CHECKED"),
        ({"n2": None}, "not-checked", "not-run NOT CHECKED"),
        ({"n1": None, "n2": unmet("if-different")}, "not-checked", "not-run NOT CHECKED"),
        ({f"n{uid}": facts(web=ResourceFacts(uids={"www": uid})) for uid in (1, 2)}, "blocked", "blocked WARNING"),
        (listening("0.0.0.0"), "blocked", "blocked WARNING"),
        (listening("*"), "blocked", "blocked WARNING"),
        (listening("127.0.0.1"), "ready", "ok OK"),
        (listening("::"), "ready", "ok OK"),
        ({"n2": unmet("certain", "f1")}, "blocked", "blocked WARNING"),
        ({"n2": unmet("certain", "f2")}, "ready", "ok OK"),
    ],
)
def test_the_passive_node_is_compared_with_the_active_node(nodes, state, code):
    result, lines = assess(SITE, nodes)
    assert result.state == state
    assert lines.startswith(f"failover.{code}")
    assert "secret" not in repr(result)


def test_a_drifted_node_is_reported_although_another_could_take_over():
    result, lines = assess(f"{SITE}node n3", {"n2": unmet("certain")}, shows_output=True)
    assert (result.ready, result.blocked) == (("n3",), ("n2",))
    assert "WARNING      site would fail to start on n2: /x is bad (a secret line)" in lines


def test_a_running_replica_can_take_over_although_it_could_not_restart():
    result, lines = assess(PLACEMENTS["replica"][0], {"n2": unmet("certain", "db")}, cannot_rejoin={"n2"})
    assert (result.state, [each.kind for each in result.reasons]) == ("ready", ["file", "next-start"])
    assert "dbs would fail to restart on n2" in lines


@pytest.mark.parametrize(("attribute", "levels"), [("fail-count-db=INFINITY", ["wrong"]), ("standby=on", [])])
def test_a_database_whose_replicas_have_all_failed_is_wrong(attribute, levels):
    document = document_of(f"{DATABASE}attribute n2 {attribute}")
    found = about_replication(read_status_with_services(document, NOW), lambda: cluster_of(document, NOW))
    assert [each.level for each in found] == levels


@pytest.mark.parametrize(
    ("address", "resets", "codes"),
    [
        ("", "1", ["never-reset"]),
        ("192.0.2.1", "12", []),
        ("192.0.2.2", "12", ["wrong-node"]),
        ("192.0.2.7", "2", ["other-address"]),
        ("192.0.2.7", "12", []),
    ],
)
def test_fence_targets_are_verified_by_address_and_history(address, resets, codes):
    done = next(each for each in FencingState if each.succeeded)
    history = [FencingView(f"n{n}", "reboot", done, "", "", "", f"f{n}", "", NOW) for n in resets]
    fencing = FencingReadiness(document_of(PAIR), {"n1": NodeFacts(bmc_address=address)}, None)
    assert [each.code.removeprefix("fence-targets.") for each in fencing.findings(history, lambda ip: [ip])] == codes


def test_swapped_bmc_addresses_are_corrected_in_one_edit():
    fencing = FencingReadiness(document_of(PAIR), {"n1": NodeFacts(bmc_address="192.0.2.2")}, None)
    wrong = [each for each in fencing.findings([], lambda ip: [ip]) if each.code == "fence-targets.wrong-node"]
    assert [each.remedy.command for each in wrong] == ["crm configure edit f2 f1"]
