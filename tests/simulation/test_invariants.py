"""Minimal event sequences that satisfy or violate the simulator's invariants."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from heartbeat.events import DurableState
from heartbeat.messages import Member, Quorum, View
from heartbeat.packets import Accept, ViewId
from lab.simulator.checks.invariant import InvariantBroken
from lab.simulator.checks.suite import Invariants
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from lrmd.messages import AgentName, Execute, Operation, OrderStamp

NODES = ("n1", "n2", "n3")
BOTH = View(4, "n1", (Member("n1", 1), Member("n2", 1)))
ALONE = View(5, "n3", (Member("n3", 1),))


def watched(*, fencing: bool = True, nodes: tuple[str, ...] = NODES) -> Invariants:
    return Invariants(World(1), Scenario(1, nodes, fencing, ()))


def start(view: int, dc: str, *, round_: int = 1) -> Execute:
    operation = Operation(
        "vip", AgentName("ocf", "heartbeat", "Dummy"), "start", 0, 20_000, {}, transition_key="1:1:0:u"
    )
    return Execute(1, OrderStamp(view, round_, dc, 1), operation)


def test_a_start_while_another_node_has_the_resource_violates_single_active() -> None:
    resources = watched().resources
    resources.activated("n1", "vip")
    with pytest.raises(InvariantBroken, match=r"invariant single-active .* n1 still has it"):
        resources.activated("n2", "vip")


@pytest.mark.parametrize(
    ("fencing", "holder", "in_maintenance", "allowed"),
    [(False, "n3", True, True), (True, "n3", True, False), (False, "n1", True, False), (False, "n3", False, False)],
)
def test_only_an_unfenced_lost_node_in_maintenance_is_exempt_from_single_active(
    fencing, holder, in_maintenance, allowed
):
    invariants = Invariants(World(1), Scenario(1, NODES, fencing, (), third_party="arbiter"))
    invariants.membership.installed("n2", BOTH)
    invariants.resources.activated(holder, "vip")
    with nullcontext() if allowed else pytest.raises(InvariantBroken, match="invariant single-active"):
        invariants.resources.activated("n2", "vip", lambda _: in_maintenance)


def test_single_active_is_not_checked_without_fencing() -> None:
    resources = watched(fencing=False).resources
    resources.activated("n1", "vip")
    resources.activated("n2", "vip")


def test_a_start_after_an_unconfirmed_power_cut_violates_exclusive_claim() -> None:
    resources = watched().resources
    resources.activated("n1", "vip")
    resources.gone("n1", "vip")
    with pytest.raises(InvariantBroken, match="invariant exclusive-claim"):
        resources.activated("n2", "vip")


@pytest.mark.parametrize("why", ["fenced", "joined", "stopped by order"])
def test_a_resource_may_start_elsewhere_once_its_claim_has_ended(why: str) -> None:
    resources = watched().resources
    resources.activated("n1", "vip")
    resources.gone("n1", "vip")
    match why:
        case "fenced":
            resources.down("n1")
        case "joined":
            resources.told("n1", ())
        case _:
            resources.stopped("n1", "vip", heard=True)
    resources.activated("n2", "vip")


def test_a_request_from_an_earlier_view_violates_single_dc() -> None:
    invariants = watched()
    invariants.membership.installed("n1", BOTH)
    with pytest.raises(InvariantBroken, match=r"invariant single-dc .* view 4 in view 5"):
        invariants.orders.taken("n1", start(4, "n2"), told_view=5)


def after_an_order_of_n1(*restarted: str, dead: str = "") -> Invariants:
    invariants = watched()
    for node in BOTH.names:
        invariants.orders.controller_begins(node, SimpleNamespace(alive=node != dead))
        invariants.membership.installed(node, BOTH)
    invariants.orders.taken("n1", start(4, "n1"), told_view=4)
    invariants.orders.world.now += 1
    for node in restarted:
        invariants.orders.controller_begins(node, SimpleNamespace(alive=True))
    return invariants


@pytest.mark.parametrize("restarted", [(), ("n1",), ("n2",)])
def test_two_dcs_in_one_round_violate_single_dc(restarted) -> None:
    invariants = after_an_order_of_n1(*restarted)
    with pytest.raises(InvariantBroken, match=r"invariant single-dc .* both DC"):
        invariants.orders.taken("n2", start(4, "n2"), told_view=4)


@pytest.mark.parametrize("restarted", [("n1", "n2"), ("n2",)])
def test_a_round_that_no_controller_remembers_may_have_a_new_dc(restarted) -> None:
    invariants = after_an_order_of_n1(*restarted, dead="n1")
    invariants.orders.taken("n2", start(4, "n2"), told_view=4)
    with pytest.raises(InvariantBroken, match=r"invariant single-dc .* both DC"):
        invariants.orders.taken("n1", start(4, "n1"), told_view=4)


def test_a_start_in_a_minority_violates_single_dc() -> None:
    invariants = watched()
    invariants.membership.installed("n3", ALONE)
    with pytest.raises(InvariantBroken, match="without quorum"):
        invariants.orders.taken("n3", start(5, "n3"), told_view=5)


def test_a_second_vote_for_a_view_number_violates_replica_agreement() -> None:
    membership = watched().membership
    disk = DurableState(generation=1, voted=16)
    membership.sent("n1", 7, Accept(Member("n1", 1), ViewId(9, "n2")), disk)
    with pytest.raises(InvariantBroken, match=r"invariant replica-agreement .* votes twice"):
        membership.sent("n1", 7, Accept(Member("n1", 1), ViewId(9, "n3")), disk)


def test_a_generation_that_is_not_on_disk_violates_replica_agreement() -> None:
    with pytest.raises(InvariantBroken, match=r"invariant replica-agreement .* disk"):
        watched().membership.sent("n1", 7, Accept(Member("n1", 2), ViewId(9, "n2")), DurableState(1, 16))


def test_acknowledging_more_copies_than_exist_violates_durability() -> None:
    with pytest.raises(InvariantBroken, match="invariant durability"):
        watched().cib.acknowledged("mark-1", kept_on=2, disks=1, all_served=False)


def test_only_changes_without_a_majority_may_end_in_a_conflicting_copy() -> None:
    cib = watched(fencing=False, nodes=BOTH.names).cib
    cib.acknowledged("mark-1", kept_on=1, disks=1, all_served=False)
    cib.kept_aside(b'<nvpair id="mark-1"/>')
    cib.agreed("n1", set(), BOTH.names)
    cib.acknowledged("mark-2", kept_on=2, disks=2, all_served=True)
    cib.kept_aside(b'<nvpair id="mark-2"/>')
    with pytest.raises(InvariantBroken, match=r"invariant durability .* mark-2"):
        cib.agreed("n1", {"mark-1"}, BOTH.names)


def test_a_change_that_a_pair_with_fencing_loses_violates_durability() -> None:
    cib = watched(nodes=BOTH.names).cib
    cib.acknowledged("mark-1", kept_on=1, disks=1, all_served=False)
    cib.kept_aside(b'<nvpair id="mark-1"/>')
    with pytest.raises(InvariantBroken, match=r"invariant durability .* mark-1"):
        cib.agreed("n1", set(), BOTH.names)


def test_a_view_without_a_members_vote_violates_replica_agreement() -> None:
    with pytest.raises(InvariantBroken, match=r"invariant replica-agreement .* n1, n2 did not vote"):
        watched().membership.agreed("n1", BOTH)


def test_one_of_three_nodes_has_no_majority_and_must_not_write() -> None:
    membership = watched().membership
    membership.installed("n3", ALONE)
    with pytest.raises(InvariantBroken, match="invariant single-dc"):
        membership.judged(Member("n3", 1), Quorum(True, "majority", 1, 3, config_writes=False))
    with pytest.raises(InvariantBroken, match="invariant durability"):
        membership.judged(Member("n3", 1), Quorum(False, "none", 1, 3, config_writes=True))


def test_a_monitor_after_a_stop_violates_executor_results() -> None:
    executor, operation = watched().executor, start(4, "n1").operation
    monitor = replace(operation, action="monitor", interval_ms=1000)
    executor.taken("n1", monitor)
    executor.began("n1", monitor)
    executor.taken("n1", replace(operation, action="stop"))
    with pytest.raises(InvariantBroken, match="invariant executor-results"):
        executor.began("n1", monitor)
