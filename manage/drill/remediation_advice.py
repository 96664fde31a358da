"""The advice that a forecast gives."""

from __future__ import annotations

from collections.abc import Sequence

from manage.common.suggested_fix import Remedy, advise

REPAIR_DEVICE = advise("Repair the fencing device and test it again", "crm cluster fence-test")
SECOND_DEVICE = advise("Add a second fencing device as the next level of the fencing topology")
SET_UP_FENCING = advise("Set up fencing", "crm cluster fence-setup")
SECOND_LINK = advise("Add a second cluster link on another switch")
WORKING_ARBITER = advise("If fencing is not possible, provide a working arbiter")
WATCH_QUORUM_DEVICE = advise("Monitor the quorum device's host, and repair it before any maintenance of a node")
QUORUM_DEVICE = advise("Add a quorum device on a third host")
EQUAL_VOTES = advise("Give every node the same number of votes in corosync.conf")
STOP_WITHOUT_QUORUM = advise(
    "Configure the nodes to stop their services when they lose quorum",
    "crm configure property",
    "no-quorum-policy=stop",
    risk="If the cluster has no quorum now, all services stop when you make this change.",
)


def add_device(nodes: str) -> Remedy:
    """Return advice for nodes that nothing can fence."""
    return advise(f"Configure a fencing device for {nodes}", "crm cluster fence-setup")


def add_nodes(total: int) -> Remedy:
    """Return advice for a cluster that needs `total` members."""
    return advise(f"Add nodes until the cluster has {total} members", "crm cluster add")


def add_capacity(node: str, kind: str) -> Remedy:
    """Return advice for a node that would be overloaded."""
    return advise(
        f"Give {node} more {kind} capacity, or make the scheduler respect utilization",
        "crm configure property",
        "placement-strategy=balanced",
        risk="With this strategy services can move, and a service that fits on no node is stopped.",
    )


def try_failover(nodes: Sequence[str]) -> Remedy:
    """Return advice to test a failover that has never taken place in this cluster."""
    if not nodes:
        return advise("Test the failover in a maintenance window")
    risk = f"This interrupts the services on {', '.join(nodes)}."
    if len(nodes) == 1:
        return advise("Test the failover", "crm cluster drill", "--move", *nodes, risk=risk)
    return advise("Test the failover, and bring the nodes online afterwards", "crm node standby", *nodes, risk=risk)


def catch_up(resource: str, nodes: str) -> Remedy:
    """Return advice for replicas that are not in sync."""
    return advise(f"Let {resource} on {nodes} catch up, and use synchronous replication if the service supports it")


def verify_data(resource: str, node: str) -> Remedy:
    """Return advice for a replica whose state is unknown."""
    return advise(
        f"Before a planned failover, check with the service's own tools that {node} has the data of {resource}"
    )
