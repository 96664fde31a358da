"""The claim ledger survives commands, restarts and upgrades, and blocked actions are resolved."""

import pytest

from cib.access.acls import Subject
from cib.operations import read
from cib.property_requests import set_property
from cib.requests import Request
from cib.typed_views.claims import SAVED_SET, claims
from crmd.dc.claim_upkeep import ClaimUpkeep
from crmd.messages import ApplyCib, CleanupResource, ConfirmFenced
from manage.state.status.queries import active_among, active_nodes
from tests.unit.crmd.stack import attributes_of, cib, dummy, running_cluster

NODES = ("n1", "n2", "n3")


def disk(name):
    pair = f'<nvpair id="{name}-d" name="device" value="/dev/sdb"/>'
    return dummy(name, meta=f'<instance_attributes id="{name}-p">{pair}</instance_attributes>')


def on_n3(*, stonith=True):
    home = '<constraints><rsc_location id="home" rsc-pattern="^(db|new)" node="n3" score="10"/></constraints>'
    cluster = running_cluster(*NODES, cib=cib(disk("db"), stonith=stonith, nodes=NODES).replace("<constraints/>", home))
    assert (cluster.where("db"), cluster.acting_dc()) == (["n3"], "n1")
    return cluster


def ask(cluster, request):
    cluster.ask("n1", request)
    cluster.run(2000)


def change(cluster, *requests):
    ask(cluster, ApplyCib(1, requests))


def delete(path):
    return Request("delete", xpath=path, multiple=True)


def maintenance(cluster, value):
    change(cluster, set_property("maintenance-mode", value))


def document(cluster):
    return cluster.controller("n2").document


def claimed(cluster):
    return [each.key for each in claims(document(cluster))]


def stop(cluster, *names):
    for name in names:
        cluster.stop_node(name)
        cluster.run(2000)


def start(cluster, *names):
    cluster.boot(*names)
    cluster.run(20)
    cluster.install(*(each.name for each in cluster.live()))
    cluster.run(3000)


def left_on_n3(**options):
    cluster = on_n3(**options)
    maintenance(cluster, "true")
    stop(cluster, "n3")
    return cluster


def test_the_target_has_the_claim_before_it_receives_the_start():
    cluster = on_n3()
    cluster.ask("n1", ApplyCib(1, (set_ban(),)))
    active = cluster.controller("n2")._member.node.active  # noqa: SLF001
    cluster.run_until(lambda: "db" in active.names())
    assert claimed(cluster) == [("n2", "db")]


@pytest.mark.parametrize(
    "edit",
    [
        delete("//claim"),
        delete("//claims"),
        Request("replace", section="status", xml=b"<status/>"),
        Request("modify", xml=b'<cib dc-uuid="n3"/>'),
    ],
)
def test_a_client_cannot_erase_a_claim(edit):
    cluster = on_n3()
    maintenance(cluster, "true")
    change(cluster, edit)
    assert claimed(cluster) == [("n3", "db")]


@pytest.mark.parametrize("restart", [False, True])
@pytest.mark.parametrize("stonith", [False, True])
def test_a_deleted_node_blocks_a_renamed_resource_until_it_is_confirmed_down(stonith, restart):
    cluster = left_on_n3(stonith=stonith)
    change(cluster, delete("//node[@uname='n3'] | //node_state[@uname='n3']"), delete(f"//*[@id='{SAVED_SET}']"))
    change(cluster, delete("//primitive[@id='db']"), Request("create", section="resources", xml=disk("new").encode()))
    ask(cluster, CleanupResource(2, "db"))
    if restart:
        stop(cluster, "n2", "n1")
        start(cluster, "n1", "n2")
    maintenance(cluster, "false")

    assert cluster.started("new") == 0
    (notice,) = [each for each in cluster.state("n2").advice if "db on n3" in each]
    assert "stonith_admin --confirm=n3" in notice

    ask(cluster, ConfirmFenced(3, "n3"))
    assert cluster.started("new") == 1
    assert notice not in cluster.state("n2").advice
    assert SAVED_SET.encode() not in document(cluster).to_bytes()


def test_an_erased_history_of_a_stopped_member_still_leads_to_its_fencing():
    cluster = left_on_n3()
    change(cluster, delete("//node_state[@uname='n3']/lrm"))
    assert (active_nodes(document(cluster).root, "db"), active_among(document(cluster).root, ["db"])) == (
        ["n3"],
        ["db"],
    )
    maintenance(cluster, "false")
    assert ([node for _, node in cluster.fence_log], cluster.started("db")) == (["n3"], 2)


def test_a_forged_stop_leads_to_a_probe_and_a_real_stop():
    cluster = on_n3()
    forged = b'<lrm_rsc_op id="db_last_0" operation="stop" operation_key="db_stop_0" call-id="999"/>'
    change(cluster, Request("modify", xpath="//node_state[@uname='n3']", xml=forged), set_ban())
    assert (cluster.started("db"), cluster.violations, cluster.fence_log) == (2, [], [])
    assert "n3" not in cluster.where("db")


def set_ban(more=""):
    xml = f'<rsc_location id="home" score="-INFINITY" {more}/>'
    return Request("modify", section="constraints", xml=xml.encode())


def test_an_abandoned_resource_is_not_stopped_but_is_probed_before_its_successor_starts():
    cluster = on_n3()
    maintenance(cluster, "true")
    change(cluster, delete("//primitive[@id='db']"))
    ask(cluster, CleanupResource(2, "db", abandon=True))
    maintenance(cluster, "false")
    assert cluster.where("db") == ["n3"]

    change(
        cluster, set_ban('resource-discovery="never"'), Request("create", section="resources", xml=disk("db").encode())
    )
    assert (cluster.started("db"), len(cluster.where("db")), cluster.violations) == (2, 1, [])


def test_claims_are_derived_after_a_dc_without_a_ledger(monkeypatch):
    with monkeypatch.context() as released:
        released.setattr("crmd.claims.storage.rewrite", lambda *_: [])
        released.setattr("crmd.claims.storage.update", lambda *_: [])
        released.setattr(ClaimUpkeep, "set_suspended", lambda *_: None)
        cluster = on_n3()
        change(cluster, Request("create", section="resources", xml=dummy("web").encode()))
        maintenance(cluster, "true")
        cluster.crash_and_view("n3")
        cluster.run(2000)
        assert claimed(cluster) == []
    cluster.kill_controller("n1")
    cluster.run(3000)

    assert sorted(claimed(cluster)) == [(*cluster.where("web"), "web"), ("n3", "db")]
    assert cluster.started("web") == 1


def test_an_acl_that_hides_a_resource_hides_its_claims():
    cluster = left_on_n3()
    acls = (
        '<acls><acl_role id="r"><acl_permission id="p1" kind="deny" reference="db"/>'
        '<acl_permission id="p2" kind="read" xpath="/cib"/></acl_role>'
        '<acl_target id="ann"><role id="r"/></acl_target></acls>'
    )
    change(cluster, Request("create", section="configuration", xml=acls.encode()), set_property("enable-acl", "true"))
    visible = read(document(cluster), Request("query"), Subject.of("ann"))
    for text in (b'resource="db"', b"resource=db", b'name="db"'):
        assert text in document(cluster).to_bytes()
        assert text not in visible


def probes(cluster):
    return sorted(line.split()[1] for line in cluster.trace if " agent monitor db 0" in line)


@pytest.mark.parametrize("dc_dies_after_ms", [None, *range(2, 24, 3)])
def test_the_end_of_maintenance_probes_all_nodes(dc_dies_after_ms):
    cluster = on_n3()
    maintenance(cluster, "true")
    cluster.trace.clear()
    if dc_dies_after_ms:
        cluster.at(dc_dies_after_ms, lambda: cluster.kill_controller("n1"))
    cluster.ask("n2", ApplyCib(1, (set_property("maintenance-mode", "false"),)))
    cluster.run(5000)
    assert (set(probes(cluster)), cluster.started("db")) == (set(NODES), 0)
    assert b"<suspended" not in document(cluster).to_bytes()


def test_the_status_shows_a_resource_as_running_during_those_probes():
    cluster = on_n3()
    maintenance(cluster, "true")
    cluster.results["n3", "db", "monitor"] = (-1, 5000)
    maintenance(cluster, "false")
    assert not cluster.state("n1").idle
    assert active_nodes(document(cluster).root, "db") == ["n3"]


def test_the_end_of_maintenance_keeps_a_failed_start():
    cluster = on_n3()
    cluster.results["n3", "db", "start"] = (6, 10)
    cluster.process_dies("n3", "db")
    cluster.run(12_000)
    maintenance(cluster, "true")
    maintenance(cluster, "false")

    assert cluster.where("db") == []
    assert attributes_of(cluster, "n3")["fail-count-db#start_0"] == "INFINITY"
    assert document(cluster).root.xpath("//*[@id='db_last_failure_0']/@rc-code") == ["6"]
