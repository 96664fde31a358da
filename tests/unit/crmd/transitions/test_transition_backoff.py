"""Transitions that repeat without progress are delayed and reported. Other transitions are not delayed."""

from crmd.dc.transition_backoff import FREE_IN_VAIN
from crmd.messages import UpdateAttribute
from lrmd.messages import OcfExit
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib, dummy, everything_runs_once, option, running_cluster, three, two


def begun(cluster: Stage, since: int) -> int:
    return sum(note.event == "transition.begins" and at >= since for at, _, note in cluster.notes)


def test_rejected_requests_are_retried_with_backoff_and_reported() -> None:
    cluster = two()
    node = cluster.where("a")[0]
    cluster.executor_alone_hears_of_view(node, 99)
    begin = cluster.now
    cluster.process_dies(node, "a")
    cluster.run(70_000)

    assert FREE_IN_VAIN < begun(cluster, begin) < FREE_IN_VAIN + 10
    told = [text for text in cluster.state(cluster.acting_dc()).advice if "again and again" in text]
    assert any(each.code == "repeating" and each.subjects for each in cluster.state(cluster.acting_dc()).topics)
    assert len(told) == 1
    assert f"a_stop_0 on {node} (" in told[0]


def test_event_ends_the_backoff_immediately() -> None:
    cluster = two()
    node = cluster.where("a")[0]
    cluster.executor_alone_hears_of_view(node, 99)
    cluster.process_dies(node, "a")
    cluster.run(50_000)
    begin = cluster.now
    assert not begun(cluster, begin)
    cluster.ask(node, UpdateAttribute(1, node, "colour", "red", "reboot"))
    cluster.run(500)
    assert begun(cluster, begin) > FREE_IN_VAIN


def test_a_resource_that_fails_until_its_migration_threshold_is_not_slowed() -> None:
    meta = '<meta_attributes id="a-meta"><nvpair id="a-t" name="migration-threshold" value="8"/></meta_attributes>'
    cluster = running_cluster(
        "n1", "n2", cib=cib(dummy("a", meta=meta), options=option("start-failure-is-fatal", "false"))
    )
    node = cluster.where("a")[0]
    cluster.results[node, "a", "start"] = (int(OcfExit.GENERIC), 10)
    begin = cluster.now
    cluster.process_dies(node, "a")
    cluster.run_until(lambda: cluster.where("a") not in ([], [node]))
    assert cluster.now - begin < 12_000, "its monitor needs ten seconds to find it, and eight failures take no time"
    cluster.settle()
    assert not [text for text in cluster.state(cluster.acting_dc()).advice if "again and again" in text]


def test_occasional_failures_are_always_recovered_immediately() -> None:
    cluster = three()
    for _ in range(15):
        (node,) = cluster.where("a")
        cluster.process_dies(node, "a")
        begin = cluster.now
        cluster.run_until(lambda: cluster.where("a") != [])
        assert cluster.now - begin < 10_500
        cluster.settle()
    everything_runs_once(cluster)
