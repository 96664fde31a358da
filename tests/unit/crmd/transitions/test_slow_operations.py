"""A slow operation delays only the actions that depend on it."""

import pytest

from cib.property_requests import set_property
from crmd.messages import ApplyCib, UpdateAttribute
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib, dummy, everything_runs_once, group

SLOW_MS = 30_000
PATIENT = '<op id="slow-s" name="start" interval="0" timeout="60s"/>'
RESOURCES = (dummy("a"), group("g", dummy("slow", op=PATIENT), dummy("c")), dummy("d"))


def with_a_slow_start(*names: str, stonith: bool = False) -> Stage:
    """All is up but `slow`, whose start has begun a second ago."""
    cluster = Stage(*names, cib=cib(*RESOURCES, stonith=stonith))
    for name in names:
        cluster.results[name, "slow", "start"] = (-1, SLOW_MS)
    cluster.boot(*names)
    cluster.install(*names)
    cluster.run(1000)
    assert len(cluster.where("slow")) == 1
    assert cluster.where("c") == []
    return cluster


def test_a_dead_process_is_started_again_at_once_while_another_resource_starts() -> None:
    cluster = with_a_slow_start("n1", "n2")
    (node,) = cluster.where("a")
    cluster.process_dies(node, "a")
    cluster.run_until(lambda: bool(cluster.told("result.unexpected")), 11_000)

    assert cluster.run_until(lambda: cluster.started("a") == 2) < 100
    assert not any(cluster.state(name).idle for name in cluster.names)
    assert cluster.started("slow") == 1
    cluster.settle()
    everything_runs_once(cluster, "a", "slow", "c", "d")
    assert cluster.started("slow") == 1
    assert cluster.now < SLOW_MS + 1000


def test_dependent_starts_as_soon_as_the_slow_resource_is_running() -> None:
    cluster = with_a_slow_start("n1", "n2")
    cluster.ask("n1", ApplyCib(1, (set_property("cluster-delay", "50s"),)))
    cluster.run(SLOW_MS - 1000)

    assert cluster.run_until(lambda: bool(cluster.where("c"))) < 200


def test_group_gets_no_new_actions_while_a_member_is_starting() -> None:
    cluster = with_a_slow_start("n1", "n2")
    (node,) = cluster.where("slow")
    cluster.ask("n1", UpdateAttribute(1, node, "standby", "on", "forever"))
    cluster.run(2000)

    assert cluster.where("a") + cluster.where("d") == 2 * [name for name in cluster.names if name != node]
    assert cluster.where("slow") == [node]
    cluster.settle(120_000)
    everything_runs_once(cluster, "a", "slow", "c", "d")
    assert node not in cluster.where("slow")


def test_new_dc_recovers_other_resources_without_repeating_the_slow_operation() -> None:
    cluster = with_a_slow_start("n1", "n2", "n3", stonith=True)
    (node,) = cluster.where("slow")
    victim = next(name for name in cluster.names if name != node)
    lost = [name for name in ("a", "d") if cluster.where(name) == [victim]]
    cluster.crash_and_view(victim)
    cluster.run(4000)

    assert lost
    everything_runs_once(cluster, "a", "slow", "d")
    assert cluster.where("c") == []
    cluster.settle()
    everything_runs_once(cluster, "a", "slow", "c", "d")
    assert cluster.started("slow") == 1


@pytest.mark.parametrize("leaves", ["that starts it", "other"])
def test_a_node_leaves_only_when_nothing_is_in_flight_there(leaves: str) -> None:
    cluster = with_a_slow_start("n1", "n2", stonith=True)
    (node,) = cluster.where("slow")
    leaver = node if leaves == "that starts it" else next(name for name in cluster.names if name != node)
    cluster.stop_node(leaver)
    cluster.run(5000)

    assert (leaver in [machine.name for machine in cluster.live()]) == (leaver == node)
    cluster.run(SLOW_MS)
    cluster.settle(120_000)
    assert cluster.fence_log == []
    everything_runs_once(cluster, "a", "slow", "c", "d")


def test_clones_with_slow_notifications_do_not_livelock() -> None:
    clones = [
        f'<clone id="{name}s"><meta_attributes id="{name}s-m"><nvpair id="{name}s-n" name="notify" value="true"/>'
        f"</meta_attributes>{dummy(name, interval='1s')}</clone>"
        for name in ("a", "b")
    ]
    names = ("n1", "n2")
    cluster = Stage(*names, cib=cib(*clones))
    cluster.results.update({(node, name, "notify"): (0, 1300) for node in names for name in ("a", "b")})
    cluster.boot(*names)
    cluster.install(*names)
    cluster.settle()
    for count, name in enumerate(("a", "b"), 1):
        cluster.process_dies("n1", name)
        cluster.run_until(lambda count=count: len(cluster.told("result.unexpected")) == count)
    cluster.settle()
    assert [sorted(cluster.where(name)) for name in ("a", "b")] == [["n1", "n2"], ["n1", "n2"]]
