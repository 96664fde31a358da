"""A node that starts in a partition without quorum gets no resources, because the majority considers it down."""

from cib.replication.version_history import start
from cib.typed_views.status_view import node_states
from cib.values.version import CibVersion
from crmd.dc.node_quarantine import waits_for_quorum
from crmd.peer_messages import JoinRequest, Term
from crmd.recorded.cib_view import NodeRow
from lrmd.messages import ResourceTable
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib, dummy, option, running_cluster

PENDING = NodeRow("n5", 1, 1, expected_member=False, pending=True)


def request(*active: str, met_quorum: bool = False, table: bool = True) -> JoinRequest:
    here = ResourceTable((), active, None) if table else None
    point = start(CibVersion(0, 1, 0), "")
    return JoinRequest(Term(1, 1, "n2"), 1, point, here, (), (), None, stopping=False, cold=True, met_quorum=met_quorum)


def test_node_that_never_had_quorum_is_not_admitted() -> None:
    assert waits_for_quorum(request(), None, "freeze", fencing=True)
    assert not waits_for_quorum(request(met_quorum=True), None, "freeze", fencing=True)


def test_restarted_controller_with_active_resources_is_admitted() -> None:
    assert not waits_for_quorum(request("db"), None, "freeze", fencing=True)


def test_waiting_node_is_not_admitted_while_its_state_is_unchanged() -> None:
    assert waits_for_quorum(request(table=False), PENDING, "freeze", fencing=True)
    assert not waits_for_quorum(request(table=False), None, "freeze", fencing=True)


def test_all_nodes_are_admitted_if_fencing_is_disabled_or_quorum_is_ignored() -> None:
    assert not waits_for_quorum(request(), None, "freeze", fencing=False)
    assert not waits_for_quorum(request(), None, "ignore", fencing=True)


def joins(cluster: Stage, witness: str) -> dict[str, str]:
    """How the nodes take part, as one of them has it."""
    controller = cluster.controller(witness)
    return {state.uname: state.join for state in node_states(controller.document)}


def test_minority_starts_nothing_on_a_node_that_the_majority_considers_down() -> None:
    """n5 was fenced by the majority, came up with n2, and ran what n2 had to give; then the majority fenced n2 only."""
    frozen = cib(dummy("a"), stonith=True, options=option("no-quorum-policy", "freeze"))
    cluster = running_cluster("n1", "n2", "n3", "n4", "n5", cib=frozen)
    cluster.crash_and_view("n5")
    cluster.run(3000)
    cluster.settle()
    cluster.fence_ok = False  # n2 stays in reach of this test
    cluster.install("n1", "n3", "n4", lost=("n2",))
    cluster.messaging("n2").view = None
    cluster.boot("n5")
    cluster.run(20)
    cluster.install("n2", "n5", lost=("n1", "n3", "n4"))
    cluster.run(2000)

    assert joins(cluster, "n2")["n5"] == "pending"
    assert "a" not in cluster.machines["n5"].resources.active
    cluster.install("n1", "n2", "n3", "n4", "n5")
    cluster.run(5000)
    cluster.settle()
    assert joins(cluster, "n2")["n5"] == "member"
