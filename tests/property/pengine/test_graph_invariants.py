"""No execution order of a transition graph violates a safety invariant, for generated and scripted changes."""

from __future__ import annotations

import pytest

from pengine.graph import PSEUDO_EVENT, RSC_OP, Action, Graph, ResourceRef, Synapse
from tests.property.pengine.generated_changes import DUMMY, Scenario, bundle, interruptions
from tests.property.pengine.graph_invariants import Facts, actions_in_loops, predecessors, violations
from tests.property.pengine.model_cluster import ModelCluster
from tests.seeds import BULK, try_seeds

VM = f"primitive vm {DUMMY} meta allow-migrate=true\n"
REMOTES = "primitive r1 ocf:pacemaker:remote\nprimitive r2 ocf:pacemaker:remote\n"
GUEST = f"primitive guest {DUMMY} meta remote-node=g1\n"
PRIMARIES = {
    "clone": "primitive kv ocf:heartbeat:Stateful\nclone kvs kv meta promotable=true",
    "bundle": bundle("kvs", 2),
}
ORDER = "order after Mandatory kvs vip promote start"
COLOCATION = "colocation with INFINITY vip kvs Started Promoted"


@pytest.mark.timeout(900)
def test_generated_changes_keep_the_invariants() -> None:
    def migrations(seed: int) -> int:
        scenario = Scenario(seed)
        try:
            scenario.play()
        except AssertionError as error:
            error.add_note("\n".join((scenario.cluster.configuration, *scenario.cluster.log)))
            raise
        return sum(line.startswith("migrate_from vm") for line in scenario.cluster.log)

    assert try_seeds(migrations, 1000 if BULK else 60) > 10


def graph_of(*steps: str) -> Graph:
    """Build a graph for the resource `db`. A step is `TASK NODE INPUT...`; the node `-` makes it a pseudo action."""
    synapses = []
    for number, (task, node, *inputs) in enumerate(map(str.split, steps)):
        action = Action(number, PSEUDO_EVENT if node == "-" else RSC_OP, task, f"db_{task}_0", node)
        action.resource = ResourceRef("db", "ocf", "heartbeat", "Dummy")
        action.attributes = {"CRM_meta_migrate_source": "n1", "CRM_meta_migrate_target": "n2"}
        synapses.append(Synapse(number, 0, (action,), tuple(map(int, inputs))))
    return Graph(1, 0, 0, "", "", 0, 0, None, tuple(synapses))


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        (("stop n1", "stopped - 0", "start n2 1"), []),
        (("stop n1", "start n2"), ["db can be active twice: n1, n2"]),
        (("stop -", "start n2 0"), ["db can be active twice: n1, n2"]),
        (("stop n1", "start n2 0", "start n3 0"), ["db can be active twice: n2, n3"]),
        (("start n2 99",), []),
        (("demote n1", "promote n2 0"), []),
        (("demote n1", "promote n2"), ["db can exceed promoted-max=1: n1, n2"]),
        (("migrate_to n1", "migrate_from n2 0", "stop n1 1"), []),
        (("migrate_to n1", "migrate_from n2"), ["db can run migrate_from on n2 without migrate_to"]),
    ],
)
def test_the_checker_considers_every_order(steps: tuple[str, ...], expected: list[str]) -> None:
    facts = Facts(active={("db", "n1")}, promoted={("db", "n1")}, promoted_max={"db": 1})
    assert violations(graph_of(*steps), facts) == expected


def test_the_checker_reports_loops() -> None:
    assert actions_in_loops(graph_of("stop n1 1", "start n2 0", "monitor n2 1")) == ["db_stop_0@n1", "db_start_0@n2"]


def running(configuration: str, **homes: str) -> ModelCluster:
    cluster = ModelCluster(f"defaults rsc resource-stickiness=1\n{configuration}")
    cluster.facts.cloned, cluster.facts.promoted_max = {"kv"}, {"kv": 1}
    move(cluster, **homes)
    cluster.settle()
    return cluster


def move(cluster: ModelCluster, **targets: str) -> None:
    for name, node in targets.items():
        kept = [line for line in cluster.configuration.splitlines() if not line.startswith(f"location move-{name} ")]
        cluster.configuration = "\n".join((*kept, f"location move-{name} {name} 500 {node}"))


def settle(cluster: ModelCluster) -> list[str]:
    """Run until the cluster is idle, and return the operations."""
    length = len(cluster.log)
    cluster.settle()
    return cluster.log[length:]


def run_until(cluster: ModelCluster, operation: str) -> None:
    cluster.run(operation.__eq__)
    assert cluster.log[-1] == operation


def test_both_migration_steps_are_dropped_when_the_connection_of_the_target_restarts() -> None:
    cluster = running(f"{VM}primitive r1 ocf:pacemaker:remote meta allow-migrate=false", vm="n3", r1="n1")
    move(cluster, vm="r1", r1="n2")
    cluster.run()
    assert cluster.log[-1] == "start vm r1"


@pytest.mark.parametrize("connection", ["r1", "r2"])
def test_the_leftover_stop_of_a_connection_does_not_prevent_live_migration(connection: str) -> None:
    cluster = running(VM + REMOTES, vm="r1", r1="n1", r2="n1")
    move(cluster, **{connection: "n2"})
    run_until(cluster, f"migrate_from {connection} n2")
    move(cluster, vm="r2")
    assert "migrate_from vm r2" in settle(cluster)


def test_a_half_finished_migration_that_becomes_a_restart_stops_the_target() -> None:
    cluster = running(f"{VM}primitive disk {DUMMY}\norder after Mandatory disk vm", vm="n1", disk="n1")
    move(cluster, vm="n2")
    run_until(cluster, "migrate_to vm n1")
    move(cluster, disk="n3")
    done = settle(cluster)
    assert done.index("stop vm n2") < done.index("stop disk n1") < done.index("start vm n2")


@pytest.mark.parametrize("live", ["true", "false"])
def test_resources_can_swap_remote_nodes_while_both_connections_move(live: str) -> None:
    pair = "".join(f"primitive {name} {DUMMY} meta allow-migrate={live}\n" for name in "ab")
    cluster = running(pair + REMOTES, a="r1", b="r2", r1="n1", r2="n1")
    move(cluster, a="r2", b="r1", r1="n2", r2="n3")
    cluster.run()
    assert [cluster.where(name) for name in ("a", "b", "r1", "r2")] == [["r2"], ["r1"], ["n2"], ["n3"]]


def test_a_migration_waits_for_the_connection_of_its_target() -> None:
    cluster = running(VM + GUEST, vm="n3")
    enabled = cluster.configuration
    cluster.configuration = enabled.replace("remote-node=g1", "remote-node=g1 target-role=Stopped")
    cluster.settle()
    cluster.configuration = enabled
    move(cluster, vm="g1")
    graph = cluster.decide()
    ids = {each.actions[0].task_key: each.actions[0].id for each in graph.synapses}
    assert ids["g1_start_0"] in predecessors(graph)[ids["vm_migrate_to_0"]]


def test_nothing_migrates_into_a_guest_node_that_restarts() -> None:
    cluster = running(VM + GUEST, vm="n3", guest="n1")
    move(cluster, vm="g1")
    run_until(cluster, "migrate_to vm n3")
    move(cluster, guest="n2")
    done = settle(cluster)
    assert done.index("stop vm g1") < done.index("stop guest n1") < done.index("start vm g1")


@pytest.mark.parametrize("nested", ["guest", "kvs"])
def test_a_refresh_of_a_connection_does_not_recover_the_guests_on_its_node(nested: str) -> None:
    cluster = running(REMOTES + VM + (GUEST if nested == "guest" else bundle("kvs", 1)), vm="g1", **{nested: "r1"})
    cluster.refresh(lambda name, _: name == "r1")
    assert interruptions(settle(cluster)) == []


def test_a_container_on_a_guest_node_is_probed_after_a_refresh() -> None:
    cluster = running(GUEST)
    cluster.configuration += f"\n{bundle('kvs', 1)}"
    move(cluster, kvs="g1")
    assert "start kvs-podman-0 g1" in settle(cluster)
    cluster.refresh(lambda _, node: node == "g1")
    assert interruptions(settle(cluster)) == []


@pytest.mark.parametrize("constraints", [ORDER, COLOCATION, f"{ORDER}\n{COLOCATION}"], ids=["order", "with", "both"])
@pytest.mark.parametrize("primary", PRIMARIES)
@pytest.mark.parametrize("scope", ["all-parts", "primitive", "primary-node"])
def test_a_refresh_of_a_promotable_resource_stops_no_dependent(scope: str, primary: str, constraints: str) -> None:
    cluster = running(f"{PRIMARIES[primary]}\nprimitive vip {DUMMY}\n{constraints}")
    assert cluster.where("vip")
    scopes = {
        "all-parts": lambda name, _: name.startswith("kv"),
        "primitive": lambda name, _: name == "kv",
        "primary-node": lambda name, node: (name, node) in cluster.facts.promoted,
    }
    cluster.refresh(scopes[scope])
    assert not unconditional_stops(cluster)
    assert interruptions(settle(cluster)) == []


def unconditional_stops(cluster: ModelCluster) -> list[str]:
    actions = (each.actions[0] for each in cluster.decide().synapses if not each.inputs)
    return [each.resource.id for each in actions if each.kind == RSC_OP and each.task == "stop"]


@pytest.mark.parametrize(
    "reason", ["quorum no", "attribute n1 standby=on", "attribute n1 shutdown=1", "ticket needs site vip stop"]
)
def test_a_stop_that_is_required_anyway_does_not_wait_for_probes(reason: str) -> None:
    cluster = running(f"{PRIMARIES['clone']}\nprimitive vip {DUMMY}\n{ORDER}", vip="n1")
    cluster.refresh(lambda name, _: name == "kv")
    cluster.configuration += f"\n{reason}"
    assert "vip" in unconditional_stops(cluster)


@pytest.mark.parametrize("changed", [bundle("renamed", 2), bundle("kvs", 1)], ids=["rename", "shrink"])
def test_a_primary_that_is_removed_before_its_probe_is_demoted(changed: str) -> None:
    cluster = running(bundle("kvs", 2))
    cluster.scores = {"kvs-1": 100}
    cluster.settle()
    assert cluster.facts.promoted == {("kv", "kvs-1")}
    cluster.refresh(lambda *_: True)
    cluster.configuration = cluster.configuration.replace(bundle("kvs", 2), changed)
    assert "demote kv kvs-1" in settle(cluster)
    assert (cluster.where("kvs-podman-1"), len(cluster.facts.promoted)) == ([], 1)


@pytest.mark.parametrize("primary", PRIMARIES)
def test_a_promotion_waits_for_an_unprobed_primary_that_must_stop(primary: str) -> None:
    cluster = running(PRIMARIES[primary].replace('replicas="2"', 'replicas="3"'))
    ((_, node),) = cluster.facts.promoted
    (host,) = cluster.where(node) or [node]
    cluster.refresh(lambda name, where: where in (node, host) and name != node)
    cluster.standby = {host}
    cluster.settle()
    ((_, successor),) = cluster.facts.promoted
    assert successor != node
