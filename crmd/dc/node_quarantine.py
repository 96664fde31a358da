"""Decides which members must not run resources yet, and when losing such a member requires no fencing."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cib.configuration import NoQuorumPolicy
from crmd.dc.join import JoinMember, JoinPhase
from crmd.peer_messages import NO_TERM, JoinRequest
from crmd.recorded.cib_view import NodeRow


def waits_for_quorum(request: JoinRequest, row: NodeRow | None, policy: NoQuorumPolicy, *, fencing: bool) -> bool:
    """Return whether a member must be given no resources until its partition has quorum. `row` is the member's state in
    the CIB.

    This protects newly started nodes under no-quorum-policy=freeze, where a partition without quorum may still move
    resources between its nodes. The quorate partition may have recorded such a node as down, and would not fence it
    before recovering resources. A resource that had moved to the node would then run twice. The risk does not apply to
    a node that already has active resources.
    """
    if request.met_quorum or policy != "freeze" or not fencing:
        return False
    return not request.table.active_order if request.table is not None else row is not None and row.pending


def runs_nothing(request: JoinRequest, row: NodeRow | None) -> bool:
    """Return whether a member has no active resources, operations in flight or resources in an unknown state.

    If its join request omits the resource state as unchanged, the member's state in the CIB is used instead.
    """
    if request.in_flight:
        return False
    if request.table is None:
        return row is not None and row.held
    return not request.table.active_order and not any(state.unknown for state in request.table.resources)


def lost_idle_nodes(
    members: Collection[JoinMember], rows: Mapping[str, NodeRow], nodes: Collection[str], left: Collection[str]
) -> tuple[str, ...]:
    """Return the lost nodes that certainly run no resources and therefore need no fencing.

    These are the nodes that the CIB marks as quarantined (barred from running resources). A quarantined node ran
    nothing when it joined. The DC that quarantined it has not started anything on it either, because a DC first removes
    the mark from every member's CIB (see `crmd.dc.node_admission`).

    Two more conditions ensure that no later DC has started a resource on the node:

    - All current members last followed the same DC from the same election, and that DC is still a member. So no current
      member has been a later DC.

    - All lost nodes are quarantined. If one of them became DC, it has no running resource to move. To start a resource,
      it would first have to fence the nodes of this partition, which its CIB shows as members.
    """
    silent = [
        name
        for name in dict.fromkeys((*nodes, *rows))
        if name not in left
        and all(entry.member.name != name for entry in members)
        and ((row := rows.get(name)) is None or row.in_ccm or row.online or row.expected_member)
    ]
    terms = {
        entry.request.served if entry.phase is JoinPhase.CONFIRMED and entry.request is not None else NO_TERM
        for entry in members
    }
    term = terms.pop()
    if terms or term == NO_TERM or all(entry.member.name != term.dc for entry in members):
        return ()
    return tuple(silent) if all(name in rows and rows[name].held for name in silent) else ()
