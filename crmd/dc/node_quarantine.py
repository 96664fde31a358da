"""Decides which members must not run resources yet, and when losing such a member requires no fencing."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cib.configuration import ClusterOptions
from crmd.dc.join import JoinMember, JoinPhase
from crmd.peer_messages import NO_TERM, JoinRequest
from crmd.recorded.cib_view import NodeRow


def waits_for_quorum(request: JoinRequest, row: NodeRow | None, options: ClusterOptions) -> bool:
    """Return whether a member must be given no resources until its partition has quorum.

    `row` is the member's state in the CIB. With no-quorum-policy=freeze, a partition without quorum keeps its resources
    and may move them between its nodes. The majority may already have recorded a newly started node as down, and would
    not fence it again. A resource that moved to that node could then be started twice. This cannot happen to a node
    that already has active resources.
    """
    if request.met_quorum or options.no_quorum_policy != "freeze" or not options.stonith_enabled:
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

    These are nodes that the CIB records as barred from running resources. Such a node was idle when it joined. That DC
    sent it no action, because the record is removed from every member's CIB before a node's first action
    (`crmd.dc.node_admission`). Two checks rule out that a later DC sent it one:

    - All current members last followed the same DC in the same term, and that DC is among them. So none of them was a
      later DC.

    - All lost nodes are recorded as barred. A DC among them has no running resource to move. It cannot start one until
      it has fenced this partition's nodes, which its CIB shows as members.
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
