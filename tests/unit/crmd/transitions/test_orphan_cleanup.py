"""Cleanup of the history, fail counts and promotion scores of failed and deleted resources."""

from __future__ import annotations

import pytest

from cib.property_requests import set_property
from cib.requests import Request
from cib.typed_views.claims import claims
from cib.typed_views.status_view import node_history
from crmd.messages import ApplyCib, CleanupResource, Done
from crmd.recorded.resource_cleanup import clear_last_failure
from lrmd.messages import AgentName, Finished, Operation, OperationStatus
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.daemon.test_cib_view import held, result
from tests.unit.crmd.stack import cib, dummy, group

DELETE_OLD = Request("delete", xpath="/cib/configuration/resources/primitive[@id='old']")


def forgotten(cluster: Stage, request: CleanupResource) -> str:
    """Clean up; what is answered."""
    cluster.ask(cluster.acting_dc(), request)
    cluster.run(500)
    cluster.settle()
    return next(reply.text for _, _, reply in cluster.answers if isinstance(reply, Done) and reply.id == request.id)


def document(cluster: Stage) -> str:
    controller = cluster.controller(cluster.acting_dc())
    return controller.document.to_bytes().decode().partition("<status")[2]


def with_a_resource_that_can_not_be_stopped() -> Stage:
    cluster = Stage("n1", "n2", cib=cib(dummy("old") + dummy("kept")))
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    for name in cluster.names:
        cluster.results[name, "old", "stop"] = (1, 10)
    cluster.ask(cluster.acting_dc(), ApplyCib(1, (DELETE_OLD,)))
    cluster.run(200)
    cluster.settle()
    assert "old_last_failure_0" in document(cluster)
    return cluster


def test_cleanup_of_a_deleted_resource_reports_where_it_may_still_run() -> None:
    cluster = with_a_resource_that_can_not_be_stopped()
    node = cluster.where("old")[0]
    assert forgotten(cluster, CleanupResource(5, "old", abandon=True)) == (
        f"cleared the state of old, which is no longer configured; "
        f"these resources may still be running and must be stopped by hand: old on {node}"
    )
    assert "old" not in document(cluster).replace('resource="old"', "")
    assert [each.key for each in claims(cluster.controller(node).document) if each.abandoned] == [(node, "old")]
    assert 'id="kept"' in document(cluster)


@pytest.mark.parametrize("name", ["", "old"])
@pytest.mark.parametrize("refresh", [False, True])
def test_cleanup_without_force_retries_the_failed_stop_of_an_orphan(name, refresh) -> None:
    cluster = with_a_resource_that_can_not_be_stopped()
    (node,) = cluster.where("old")
    text = forgotten(cluster, CleanupResource(5, name, refresh=refresh))
    assert text.endswith(f"will be stopped as soon as possible: old on {node}")
    assert "old_last_failure_0" in document(cluster)

    cluster.results.clear()
    forgotten(cluster, CleanupResource(6, name, refresh=refresh))

    assert cluster.where("old") == []


def test_full_cleanup_keeps_active_orphans_that_will_be_stopped() -> None:
    """In maintenance the cluster may not stop it yet; forgotten, it would run on beside the next one of that name."""
    cluster = Stage("n1", "n2", cib=cib(dummy("old") + dummy("kept")))
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    (node,) = cluster.where("old")
    cluster.ask(node, ApplyCib(1, (set_property("maintenance-mode", "true"),)))
    cluster.ask(node, ApplyCib(2, (DELETE_OLD,)))
    cluster.run(200)
    told = forgotten(cluster, CleanupResource(3, refresh=True))
    assert told.endswith(f"no longer configured, and will be stopped as soon as possible: old on {node}")
    assert cluster.where("old") == [node]
    cluster.ask(node, ApplyCib(4, (set_property("maintenance-mode", "false"),)))
    cluster.run(200)
    cluster.settle()
    assert cluster.where("old") == []


def test_orphan_fail_counts_and_promotion_scores_are_removed() -> None:
    cluster = Stage("n1", "n2", cib=cib(dummy("kept")))
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    for number, name in enumerate(("master-old", "master-old:1", "fail-count-old#start_0", "master-older"), start=1):
        pair = f'<nvpair id="status-n1-{number}" name="{name}" value="5"/>'
        xml = (
            '<status><node_state id="n1"><transient_attributes id="n1"><instance_attributes id="status-n1">'
            f"{pair}</instance_attributes></transient_attributes></node_state></status>"
        )
        request = Request("modify", section="status", xml=xml.replace(f"status-n1-{number}", _id(name)).encode())
        cluster.ask("n1", ApplyCib(number, (request,)))
        cluster.run(100)
    assert document(cluster).count("old") > 3
    assert forgotten(cluster, CleanupResource(9, "old")) == "cleared the state of old, which is no longer configured"
    left = document(cluster)
    assert "master-older" in left
    assert "old" not in left.replace("older", "")


def _id(name: str) -> str:
    return "status-n1-" + name.replace("#", ".").replace(":", ".")


def test_unknown_resource_name_is_reported() -> None:
    cluster = with_a_resource_that_can_not_be_stopped()
    assert forgotten(cluster, CleanupResource(5, "other")) == "nothing to clean up for other"


def test_only_last_failure_is_cleared_with_the_fail_count() -> None:
    world = held("n1")
    world.write(world.view.member_joined("n1"))
    operation = Operation("a", AgentName("ocf", "pacekeeper", "Dummy"), "start", 0, 9, {}, transition_key="1:1:0:u")
    failure = Finished(0, 3, operation, None, 6, OperationStatus.DONE, "", "", 5, 5, 1, 0)
    world.write(world.view.record_result("n1", failure))
    world.write(world.view.record_result("n1", result(4, "stop")))
    assert {entry.entry for entry in node_history(world.document, "n1")} == {"a_last_failure_0", "a_last_0"}
    assert clear_last_failure(world.view, "n1", "b") == []
    world.write(clear_last_failure(world.view, "n1", "a:0"))
    assert [entry.entry for entry in node_history(world.document, "n1")] == ["a_last_0"]
    assert clear_last_failure(world.view, "n1", "a") == []


def test_cleanup_during_deletion_drops_only_resources_that_will_not_be_stopped() -> None:
    for option, is_kept in ((("batch-limit", "0"), True), (("stop-orphan-resources", "false"), False)):
        cluster = Stage("n1", "n2", cib=cib(dummy("old") + dummy("kept")))
        cluster.boot(*cluster.names)
        cluster.install(*cluster.names)
        cluster.settle()
        (node,) = cluster.where("old")
        delay = set_property("transition-delay", "2s")
        cluster.ask(cluster.acting_dc(), ApplyCib(1, (delay, set_property(*option), DELETE_OLD)))
        cluster.run(200)
        told = forgotten(cluster, CleanupResource(2, "old", refresh=True, abandon=True))
        cluster.run(5000)
        assert (f"will be stopped as soon as possible: old on {node}" in told) == is_kept
        assert cluster.where("old") == ([] if is_kept else [node])


@pytest.mark.parametrize("refresh", [False, True])
def test_a_cloned_group_is_cleaned_up_by_the_name_of_the_clone(refresh: bool) -> None:
    cluster = Stage("n1", "n2", cib=cib(f'<clone id="all">{group("g", dummy("a"), dummy("b"))}</clone>'))
    cluster.results["n1", "b", "start"] = (1, 10)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    assert "fail-count-b" in document(cluster)
    del cluster.results["n1", "b", "start"]
    assert forgotten(cluster, CleanupResource(5, "all", refresh=refresh)).startswith("all was cleaned up")
    assert "fail-count-b" not in document(cluster)
    assert sorted(cluster.where("b")) == ["n1", "n2"]
