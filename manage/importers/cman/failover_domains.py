"""Convert failover domains to location scores. Source: rgmanager(8), "Failover domains"."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from manage.importers.cman.xml_elements import Tag, by_name
from manage.importers.proposal import Verdict
from manage.importers.proposal_builder import ProposalBuilder

STICKINESS = 100
"""The stickiness of each resource. rgmanager moves a healthy service only to satisfy its failover domain."""
_PULL = 10_000
"""A score that outweighs the stickiness of a service with fewer than a hundred resources."""
_LAST_PRIORITY = 100


class Domain(Struct, frozen=True):
    """An rgmanager failover domain. `ranks` maps each node to its preference, with 0 as the lowest."""

    ranks: dict[str, int]
    is_restricted: bool = False
    fails_back: bool = True

    def causes_failback(self, node_count: int) -> bool:
        """Return whether a running service can fail back to a more preferred node."""
        is_ranked = self.fails_back and any(self.ranks.values())
        return is_ranked or (not self.is_restricted and 0 < len(self.ranks) < node_count)

    def stable_nodes(self, nodes: Sequence[str]) -> tuple[str, ...]:
        """Return those of `nodes` from which a service does not fail back to another of them."""
        ranks = {node: self.ranks[node] * self.fails_back if node in self.ranks else -1 for node in nodes}
        best = max(ranks.values(), default=0)
        return tuple(node for node in nodes if ranks[node] == best)

    def scores(self, resource_count: int) -> dict[str, int]:
        """Return each node's location score for a service in this rgmanager failover domain.

        The scores are high enough to move the service into the domain despite its stickiness. They move it to a more
        preferred node within the domain only if failback is enabled.
        """
        pull = max(_PULL, STICKINESS * (resource_count + 1))
        if self.is_restricted and not any(self.ranks.values()):
            return {}
        return {node: pull + rank * (pull if self.fails_back else 1) for node, rank in self.ranks.items()}


class Domains:
    """The failover domains that a cluster.conf defines."""

    def __init__(self, manager: Tag, nodes: dict[str, str], builder: ProposalBuilder) -> None:
        self.tags = by_name(manager.below("failoverdomains", "failoverdomain"))
        self._nodes, self._builder = nodes, builder
        # A node without a priority ranks last with central_processing, and first otherwise.
        self._no_priority = _LAST_PRIORITY + 1 if manager.flag("central_processing") else 0

    def for_service(self, service: Tag) -> Domain:
        """Return a service's failover domain, or an empty domain if it has none. Raises NotImported."""
        name = service.text("domain").strip()
        if (tag := self.tags.get(name.lower())) is None:
            if name:
                self._builder.note(
                    Verdict.SAME, service.place, f"there is no domain '{name}', so the service runs on any node"
                )
            return Domain({})
        tag.is_named = True
        is_ordered = tag.flag("ordered")
        priorities: dict[str, int] = {}
        for written, member in by_name(tag.below("failoverdomainnode")).items():
            priority = member.number("priority")
            if written not in self._nodes:
                self._builder.note(
                    Verdict.SAME,
                    member.place,
                    f"'{written}' is not a <clusternode> and is ignored in the failover domain",
                )
                continue
            valid = priority if 0 < priority <= _LAST_PRIORITY else self._no_priority
            priorities[self._nodes[written]] = valid * is_ordered
        ranks = {priority: rank for rank, priority in enumerate(sorted(set(priorities.values()), reverse=True))}
        domain = Domain(
            {n: ranks[p] for n, p in priorities.items()}, tag.flag("restricted"), not tag.flag("nofailback")
        )
        self._builder.note(Verdict.SAME, tag.place, f"domain {tag.needed('name')}: {_describe(domain)}")
        if domain.causes_failback(len(self._nodes)):
            text = "a service fails back whenever a preferred node can run it, not only when that node joins"
            self._builder.note(Verdict.DIFFERS, tag.place, text)
        return domain


def _describe(domain: Domain) -> str:
    ranks = sorted(set(domain.ranks.values()), reverse=True)
    order = ", then ".join(" or ".join(node for node, its in domain.ranks.items() if its == rank) for rank in ranks)
    back = ("; with failback" if domain.fails_back else "; without failback") * (len(ranks) > 1)
    return f"{order or 'no members'}, {'and no other node' if domain.is_restricted else 'otherwise any node'}{back}"
