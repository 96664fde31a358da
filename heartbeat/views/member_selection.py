"""Choose the members of a view as a clique in the connectivity graph.

Two incarnations are connected if each reports receiving the other's heartbeats. A view must be a clique, because
otherwise a member would wait for messages from a node that cannot reach it.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

import msgspec

from heartbeat.messages import Member
from heartbeat.packets import ViewId


class Candidate(msgspec.Struct, frozen=True):
    """A potential member, as described by its latest heartbeat."""

    member: Member
    view: ViewId | None
    view_size: int
    hears: frozenset[Member]
    """The nodes that the candidate receives from. It may include itself, so that equal sets are checked only once."""
    late: bool
    """Whether the candidate has been silent for longer than warntime. Such candidates are excluded first."""


def connected(one: Candidate, other: Candidate) -> bool:
    """Return whether two candidates receive each other's heartbeats."""
    return one.member in other.hears and other.member in one.hears


def is_clique(candidates: Sequence[Candidate]) -> bool:
    """Return whether all candidates receive each other's heartbeats."""
    return next(_missing_edges(candidates), None) is None


def _missing_edges(candidates: Sequence[Candidate]) -> Iterator[tuple[Member, Member]]:
    """Yield each (receiver, sender) pair of candidates for which heartbeats do not arrive."""
    everyone = frozenset(candidate.member for candidate in candidates)
    missing = {hears: everyone - hears for hears in {candidate.hears for candidate in candidates}}
    return ((one.member, other) for one in candidates for other in missing[one.hears] if other != one.member)


def choose(
    me: Candidate, others: Sequence[Candidate], keep: frozenset[Member], tear: bool = False
) -> tuple[Candidate, ...]:
    """Choose the nodes for the next membership.

    They include `me` and can all reach each other. The result is sorted in the order in which the nodes take turns to
    propose it. Current members that are still connected (`keep`) are preferred. Other nodes are ranked by timely
    heartbeats, the number of candidates from their partition, their number of connections, and their name. The nodes of
    another partition are taken either all or not at all. With `tear`, some of them may be taken if the result is larger
    than that partition. These rules stop two partitions from competing for a node that can reach both. Finding the
    largest such set (a maximum clique) is NP-hard, so this makes one deterministic greedy pass. The result is optimal
    if the only fault is that some nodes are completely disconnected.
    """
    reachable = [other for other in others if connected(me, other)]
    refused: list[ViewId] = []
    while True:
        pool = [other for other in reachable if other.member in keep or other.view not in refused]
        clique = [me, *pool] if is_clique([me, *pool]) else _grow(me, pool, keep)
        torn = _torn_views(clique, keep, tear)
        if not torn:
            return _in_order_of_proposal(clique)
        refused += torn


def _grow(me: Candidate, pool: list[Candidate], keep: frozenset[Member]) -> list[Candidate]:
    strength = _strength([me, *pool])
    apart: dict[Member, set[Member]] = {one.member: set() for one in pool}
    for listener, speaker in _missing_edges(pool):
        apart[listener].add(speaker)
        apart[speaker].add(listener)

    def preference(one: Candidate) -> tuple[bool, bool, tuple[int, int, str], int, str]:
        return (one.member not in keep, one.late, strength[one.view], len(apart[one.member]), one.member.name)

    clique = [me]
    excluded: set[Member] = set()
    for one in sorted(pool, key=preference):
        if one.member not in excluded:
            clique.append(one)
            excluded |= apart[one.member]
    return clique


def _torn_views(clique: list[Candidate], keep: frozenset[Member], tear: bool) -> list[ViewId]:
    torn: list[ViewId] = []
    taken = Counter(one.view for one in clique)
    for one in clique:
        if one.view is None or one.member in keep or one.view in torn or (tear and len(clique) > one.view_size):
            continue
        if taken[one.view] < one.view_size:
            torn.append(one.view)
    return torn


def _in_order_of_proposal(clique: list[Candidate]) -> tuple[Candidate, ...]:
    """Sort the nodes of a planned membership into the order in which they take turns to propose it.

    Nodes from the largest existing partition come first, and newly joining nodes last.
    """
    strength = _strength(clique)
    return tuple(sorted(clique, key=lambda one: (strength[one.view], one.member.name)))


def _strength(candidates: Sequence[Candidate]) -> dict[ViewId | None, tuple[int, int, str]]:
    """Return sort keys that rank the partitions from which the candidate nodes come.

    Partitions with more candidates rank first, then those formed more recently. Nodes that belong to no partition come
    last.
    """
    counts = Counter(candidate.view for candidate in candidates)
    return {
        view: (0, 0, "") if view is None else (-count, -view.number, view.coordinator) for view, count in counts.items()
    }
