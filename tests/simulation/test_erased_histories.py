"""A resource whose history was erased stays known as possibly active until it is probed."""

import pytest

from cib.requests import Request
from cib.typed_views.status_view import erased_resources
from crmd.messages import ApplyCib, CleanupResource, UpdateAttribute
from lab.simulator.scenario import primitive
from tests.simulation.remote_stage import app_on, cluster, constrain, location, orders
from tests.simulation.test_bundles import kill_executor, promoted, promoted_for, two_replicas

pytestmark = pytest.mark.simulation


def set_option(stage, name, value):
    xml = f'<cluster_property_set id="{name}-set"><nvpair id="{name}" name="{name}" value="{value}"/>'
    request = Request("modify", section="crm_config", xml=f"{xml}</cluster_property_set>".encode(), allow_create=True)
    stage.ask("a", ApplyCib(1, (request,)))
    stage.run(100)
    stage.settle()


def refresh(stage, resource):
    """Erase the histories. The probes follow a second later."""
    set_option(stage, "transition-delay", "1s")
    stage.ask("a", CleanupResource(2, resource, refresh=True))
    stage.run(100)


def delete_app(stage):
    paths = ("//rsc_location[@rsc='app']", "//primitive[@id='app']")
    stage.ask("a", ApplyCib(3, tuple(Request("delete", xpath=path) for path in paths)))


@pytest.mark.parametrize("rejoins", [False, True])
@pytest.mark.parametrize("host", ["c", "r2"])
def test_a_resource_deleted_before_its_probe_is_stopped(host, rejoins):
    stage = cluster(location("app", host, "INFINITY"), resources=primitive("app"))
    refresh(stage, "app")
    assert stage.where("app") == [host]
    delete_app(stage)
    if rejoins:
        kill_executor(stage, host)
    stage.run(5000)

    assert (stage.where("app"), stage.fence_log, stage.violations) == ([], [], [])
    assert stage.controller("a").document.root.find(".//lrm_resource[@id='app']") is None


def test_a_deleted_resource_that_has_ended_in_maintenance_gets_no_stop():
    stage = cluster(location("app", "c", "INFINITY"), resources=primitive("app"))
    set_option(stage, "maintenance-mode", "true")
    refresh(stage, "app")
    delete_app(stage)
    stage.process_dies("c", "app")
    assert erased_resources(stage.controller("a").document, "c") == {"app"}
    stage.run(25_000)
    set_option(stage, "maintenance-mode", "false")

    assert orders(stage, "app_stop") == []
    assert stage.controller("a").document.root.find(".//lrm_resource[@id='app']") is None


def test_a_deleted_bundle_is_demoted_before_its_probe():
    stage, _ = two_replicas("b", fencing=True)
    refresh(stage, "base")
    paths = ("//rsc_location[@rsc='base']", "//bundle")
    stage.ask("a", ApplyCib(3, tuple(Request("delete", xpath=path, multiple=True) for path in paths)))
    stage.run(6000)

    assert orders(stage, "pg_demote")
    assert (stage.where("base-podman-0"), stage.where("base-podman-1"), stage.fence_log) == ([], [], [])


def test_no_replica_is_promoted_beside_an_unprobed_primary_on_a_node_that_shuts_down():
    stage, _ = two_replicas("b", fencing=True)
    set_option(stage, "transition-delay", "1s")
    host = next(each for each in stage.controller("a").document.root.iter("node_state") if each.get("host") == "b")
    for node in ("b", host.get("id")):
        stage.ask("a", CleanupResource(2, "base", node=node, refresh=True))
    stage.run(100)
    stage.stop_node("b")

    assert max(map(len, promoted_for(stage, 10_000))) == 1
    assert (promoted(stage), stage.violations) == (["c"], [])


def test_no_replica_is_promoted_beside_a_primary_that_was_left_running():
    stage, _ = two_replicas("b")
    set_option(stage, "maintenance-mode", "true")
    stage.stop_node("b")
    stage.run(3000)
    # As after a restart of all nodes, only the left-running attribute shows the primary.
    stage.ask("a", ApplyCib(2, (Request("delete", xpath="//node_state[@host='b']"),)))
    set_option(stage, "maintenance-mode", "false")

    assert not any("c" in nodes for nodes in promoted_for(stage, 3000))
    assert "pg on b" in " ".join(stage.state("a").advice)


def test_a_refreshed_resource_is_not_started_beside_its_unreachable_remote_node():
    stage = cluster(fencing=False)
    refresh(stage, "db")
    stage.cut_links("r1", "a", "b", "c")
    stage.kill_controller("b")
    stage.run_until(lambda: "r2" in stage.where("db"), 200_000)

    assert (stage.where("db"), stage.violations) == (["r2"], [])


def discovery(node, score, mode):
    return f'<rsc_location id="probing-{node}" rsc="app" node="{node}" score="{score}" resource-discovery="{mode}"/>'


@pytest.mark.parametrize("host", ["c", "r1", "g1"])
@pytest.mark.parametrize("setting", ["never", "exclusive", "cluster option", "node attribute"])
def test_a_refreshed_resource_is_probed_although_discovery_is_disabled(host, setting):
    stage = app_on(host)
    if setting == "never":
        constrain(stage, discovery(host, 0, "never"))
    elif setting == "cluster option":
        set_option(stage, "enable-startup-probes", "false")
    elif setting == "node attribute":
        stage.ask("a", UpdateAttribute(1, host, "resource-discovery-enabled", "false", "forever"))

    refresh(stage, "app")
    constrain(stage, discovery("a", 1000, "exclusive" if setting == "exclusive" else "always"))
    stage.run(5000)

    assert (stage.where("app"), stage.violations) == (["a"], [])


def test_a_refreshed_resource_is_probed_on_a_guest_node_that_shuts_down():
    stage = app_on("g1")
    refresh(stage, "app")
    constrain(stage, location("app", "a", 50))

    stage.remotes["g1"].stop_messaging()
    stage.run(5000)

    assert (stage.where("app"), stage.violations) == (["a"], [])
    assert not orders(stage, "vm_stop_0")


def test_a_refreshed_bundle_keeps_its_primary_although_startup_probes_are_disabled():
    stage, _ = two_replicas("b")
    set_option(stage, "enable-startup-probes", "false")
    starts = orders(stage, "_start_0")

    refresh(stage, "base")

    assert promoted_for(stage, 10_000) == {("b",)}
    assert (orders(stage, "_start_0"), stage.violations) == (starts, [])
