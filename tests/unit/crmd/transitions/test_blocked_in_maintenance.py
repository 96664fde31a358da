"""A resource that `on-fail=block` has blocked stays blocked through maintenance, until a cleanup."""

import pytest

from cib.requests import Request
from crmd.messages import CleanupResource, UpdateAttribute
from tests.unit.crmd.stack import dummy, group
from tests.unit.crmd.transitions.test_claim_ledger import ask, change, maintenance
from tests.unit.crmd.transitions.test_probe_retries import assert_undisturbed, running


def set_maintenance(cluster, scope, *, on):
    value = str(on != (scope == "is-managed")).lower()
    if scope == "cluster":
        maintenance(cluster, value)
    elif scope == "node":
        ask(cluster, UpdateAttribute(1, "n3", "maintenance", value, "forever"))
    else:
        meta = f'<meta_attributes id="m"><nvpair id="v" name="{scope}" value="{value}"/></meta_attributes>'
        change(cluster, Request("modify", section="resources", xml=group("service", meta).encode()))


def blocked(failure):
    if failure == "stop":
        db = dummy("db", op='<op id="s" name="stop" interval="0" on-fail="block"/>')
    else:
        db = dummy("db").replace("timeout=", 'on-fail="block" timeout=')
    cluster = running(group("service", db))
    cluster.process_dies("n3", "db")
    if failure != "crash":
        cluster.results["n3", "db", failure] = (1, 10)
    cluster.run(12_000)
    cluster.results.clear()
    cluster.trace.clear()
    return cluster


@pytest.mark.parametrize("failure", ["crash", "monitor", "stop"])
@pytest.mark.parametrize("scopes", ["cluster", "node", "maintenance", "is-managed", "node cluster", "cluster node"])
@pytest.mark.parametrize("dc_changes", [False, True])
def test_only_a_cleanup_lifts_the_block(failure, scopes, dc_changes):
    cluster = blocked(failure)
    for scope in scopes.split():
        set_maintenance(cluster, scope, on=True)
    if dc_changes:
        cluster.kill_controller("n1")
        cluster.run(3000)
    for scope in scopes.split():
        set_maintenance(cluster, scope, on=False)
    assert cluster.told("management.resumed")
    assert_undisturbed(cluster)

    ask(cluster, CleanupResource(2, "db"))
    assert cluster.where("db") == ["n3"]


@pytest.mark.parametrize("scope", ["cluster", "node"])
@pytest.mark.parametrize("policy", ["standby", "stop"])
def test_other_lasting_failure_policies_survive_too(policy, scope):
    cluster = running(group("service", dummy("db").replace("timeout=", f'on-fail="{policy}" timeout=')))
    cluster.process_dies("n3", "db")
    cluster.run(12_000)
    cluster.trace.clear()
    set_maintenance(cluster, scope, on=True)
    set_maintenance(cluster, scope, on=False)
    assert_undisturbed(cluster)

    ask(cluster, CleanupResource(2, "db"))
    assert cluster.where("db") == ["n3"]


@pytest.mark.parametrize("code", [1, 5, 6], ids=["error", "not installed", "not configured"])
@pytest.mark.parametrize("is_started_by_hand", [True, False])
def test_a_failed_start_bans_a_node_unless_the_administrator_has_started_the_resource_there(code, is_started_by_hand):
    cluster = running(group("service", dummy("db")))
    cluster.results.update({(node, "db", "start"): (code, 10) for node in cluster.names})
    cluster.process_dies("n3", "db")
    cluster.run(12_000)
    assert cluster.where("db") == []
    cluster.results.clear()
    maintenance(cluster, "true")
    if is_started_by_hand:
        cluster.machines["n3"].resources.active["db"] = "started"
    cluster.trace.clear()
    maintenance(cluster, "false")
    cluster.run(3000)
    cluster.kill_controller(cluster.acting_dc())
    cluster.run(3000)
    cluster.kill_controller("n3")
    cluster.run(15_000)

    assert_undisturbed(cluster)
    assert cluster.where("db") == ["n3"] * is_started_by_hand
