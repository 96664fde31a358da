"""With shutdown-lock, resources stay stopped until their cleanly stopped node returns."""

import pytest

from cib.configuration import node_id
from cib.typed_views.status_view import shutdown_locks
from crmd.messages import CleanupResource, ConfirmFenced
from manage.state.status.display_options import ShowOptions
from manage.state.status.reader import status_of
from manage.state.status.text import render_text
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage
from tests.transcripts.pengine.test_transcripts import play
from tests.unit.crmd.stack import cib, dummy, group, option, running_cluster

KEPT = ("a", "b", "c")
NODES = ("n1", "n2", "n3")


def started(node: str = "n3", *, stonith: bool = True, options: str = "") -> Stage:
    """Everything prefers one node; n1 is DC."""
    places = "".join(f'<rsc_location id="l-{r}" rsc="{r}" node="{node}" score="100"/>' for r in ("a", "g", "k"))
    clone = f'<clone id="k"><meta_attributes id="k-m">{option("clone-max", "1")}</meta_attributes>{dummy("i")}</clone>'
    resources = (dummy("a"), group("g", dummy("b"), dummy("c")), clone)
    text = cib(*resources, stonith=stonith, options=option("shutdown-lock", "true") + options)
    cluster = running_cluster(*NODES, cib=text.replace("<constraints/>", f"<constraints>{places}</constraints>"))
    assert places_of(cluster) == [[node]] * 3
    return cluster


def places_of(cluster: Stage) -> list[list[str]]:
    return [cluster.where(name) for name in KEPT]


def locks(cluster: Stage, node: str = "n3") -> list[str]:
    document = cluster.controller(cluster.acting_dc()).document
    return sorted(lock.resource for lock in shutdown_locks(document, node_id(document, node)))


def rest(cluster: Stage, duration_ms: int = 3000) -> None:
    cluster.run(duration_ms)
    cluster.settle()
    assert cluster.violations == []


def shut_down(cluster: Stage, node: str = "n3") -> None:
    cluster.stop_node(node)
    cluster.run_until(lambda: not cluster.machines[node].powered)
    rest(cluster)


def bring_back(cluster: Stage, node: str = "n3") -> None:
    cluster.boot(node)
    cluster.run(20)
    cluster.install(*NODES)


@pytest.mark.parametrize("stonith", [True, False])
@pytest.mark.parametrize("node", ["n1", "n3"])
def test_resources_wait_for_their_node_and_start_there_again(node: str, stonith: bool) -> None:
    cluster = started(node, stonith=stonith)
    shut_down(cluster, node)
    assert places_of(cluster) == [[], [], []]
    assert locks(cluster, node) == list(KEPT)
    assert cluster.where("i"), "instances of clones are never locked"
    assert cluster.where(DEVICE) or not stonith, "nor are fencing devices"

    bring_back(cluster, node)
    rest(cluster)
    assert places_of(cluster) == [[node]] * 3
    assert [cluster.started(name) for name in KEPT] == [2, 2, 2]
    assert locks(cluster, node) == []


def test_locks_survive_a_dc_change_while_the_rejoined_node_is_probed() -> None:
    cluster = running_cluster(*NODES, cib=cib(dummy("a"), options=option("shutdown-lock", "true")))
    shut_down(cluster, "n1")
    bring_back(cluster, "n1")
    cluster.results["n1", "a", "monitor"] = (-1, 2500)
    cluster.run(1500)
    cluster.kill_controller(cluster.acting_dc())
    rest(cluster, 10_000)
    assert [line.split()[1] for line in cluster.trace if " agent start a " in line] == ["n1", "n1"]


def test_status_names_the_lock_node() -> None:
    cluster = started()
    shut_down(cluster)
    status = status_of(cluster.controller("n2").document, cluster.machines["n2"].wall_seconds(cluster.now))
    assert render_text(status, ShowOptions(inactive=True)).count("Stopped n3 (LOCKED)") == len(KEPT)


def test_locks_survive_dc_loss() -> None:
    cluster = started()
    shut_down(cluster)
    cluster.kill_controller(cluster.acting_dc())
    rest(cluster, 5000)
    assert places_of(cluster) == [[], [], []]
    assert locks(cluster) == list(KEPT)


def test_new_dc_records_the_lock_for_an_inherited_stop() -> None:
    cluster = started()
    cluster.results["n3", "b", "stop"] = (-1, 4000)
    cluster.stop_node("n3")
    cluster.run(1500)
    assert places_of(cluster) == [[], ["n3"], []]
    cluster.kill_controller(cluster.acting_dc())
    cluster.run_until(lambda: not cluster.machines["n3"].powered)
    rest(cluster)
    assert places_of(cluster) == [[], [], []]


def test_locks_expire_after_shutdown_lock_limit() -> None:
    cluster = started(options=option("shutdown-lock-limit", "30s"))
    shut_down(cluster)
    cluster.run(25_000)
    assert places_of(cluster) == [[], [], []]
    rest(cluster, 5000)
    assert all(places_of(cluster))
    assert locks(cluster) == []


def test_only_a_refresh_that_names_the_node_clears_the_lock() -> None:
    cluster = started()
    shut_down(cluster)
    for request in (CleanupResource(1), CleanupResource(2, "a", "n3"), CleanupResource(3, "a", refresh=True)):
        cluster.ask("n2", request)
        rest(cluster)
        assert places_of(cluster) == [[], [], []]
    cluster.ask("n2", CleanupResource(4, "a", "n3", refresh=True))
    rest(cluster)
    assert [bool(place) for place in places_of(cluster)] == [True, False, False]
    cluster.ask("n2", CleanupResource(5, "g", "n3", refresh=True))
    rest(cluster)
    assert all(places_of(cluster))


def test_lost_or_fenced_node_holds_no_locks() -> None:
    cluster = started()
    cluster.crash_and_view("n3")
    rest(cluster, 5000)
    assert all(places_of(cluster))

    cluster = started()
    shut_down(cluster)
    cluster.ask("n1", ConfirmFenced(1, "n3"))
    rest(cluster)
    assert all(places_of(cluster))


def test_failed_start_on_the_rejoined_node_clears_the_lock() -> None:
    cluster = started()
    shut_down(cluster)
    cluster.results["n3", "a", "start"] = (1, 10)
    bring_back(cluster)
    rest(cluster)
    assert cluster.where("a") in (["n1"], ["n2"])


def test_slow_start_on_the_rejoined_node_is_not_interrupted() -> None:
    cluster = started()
    shut_down(cluster)
    cluster.results["n3", "a", "start"] = (-1, 8000)
    bring_back(cluster)
    cluster.run(4000)
    assert locks(cluster) == []
    rest(cluster, 8000)
    assert (cluster.where("a"), cluster.started("a")) == (["n3"], 2)


@pytest.mark.parametrize(("value", "waits"), [("999000", True), ("0", False), ("", False)])
def test_cleared_lock_is_recognised_in_pacemaker_and_native_formats(value: str, waits: bool) -> None:
    lines = ("option stonith-enabled=false shutdown-lock=true", "node n1 offline", "node n2")
    lines += ("primitive a ocf:heartbeat:Dummy", "history n1 a stop 0", f"lock n1 a '{value}'")
    assert ("Start a" not in play("\n".join(lines))) == waits
