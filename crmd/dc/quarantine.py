"""Which members are given nothing to run for a while, and what that means when they fall silent (pure)."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cib.configuration import ClusterOptions
from crmd.dc.join import JoinMember, JoinPhase
from crmd.peer_messages import NO_TERM, JoinRequest
from crmd.recorded.cib_view import NodeRow


def waits_for_quorum(request: JoinRequest, row: NodeRow | None, options: ClusterOptions) -> bool:
    """Say whether a member of a view without quorum waits; `row` is what the CIB says of it.

    Under `freeze` a part of the cluster without quorum goes on with what it has, moves included. A node that came up
    in it may be one that the others have fenced or seen leave: they hold it for down, and would start what was moved
    to it without fencing it again. A node on which something is active is none of these.
    """
    if request.met_quorum or options.no_quorum_policy != "freeze" or not options.stonith_enabled:
        return False
    return not request.table.active_order if request.table is not None else row is not None and row.pending


def runs_nothing(request: JoinRequest, row: NodeRow | None) -> bool:
    """Say whether a member's executor has nothing active, nothing under way, and nothing that it is unsure of.

    A request in short form tells of no change: then it is as the CIB says.
    """
    if request.in_flight:
        return False
    if request.table is None:
        return row is not None and row.held
    return not request.table.active_order and not any(state.unknown for state in request.table.resources)


def spared(
    members: Collection[JoinMember], rows: Mapping[str, NodeRow], nodes: Collection[str], left: Collection[str]
) -> tuple[str, ...]:
    """Return the nodes that fell silent and run nothing, for certain, so that they need no fencing.

    A node that is recorded as held back had nothing when it joined, and was given nothing in that term: the mark goes
    from every member's CIB before the first order (`crmd.dc.admission`). Could a later DC have given it something,
    unseen by us? Not one that is here: all members say that the last orders they took were of that very term. Nor one
    that is silent, where all who are silent are such nodes, and the DC of that term is here: among them nothing runs
    that could be moved, and whatever they start waits until we, who are members by their CIB, are confirmed as fenced.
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
