"""Remembers the nodes that last claimed each resource, including claims that a stop or a crash has released."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from cib.typed_views.claims import Claim, ClaimKey

Holders = dict[str, dict[str, bool]]
"""By resource, the last nodes that claimed it, and whether each was also the last to claim the promoted role."""


class LastHolders:
    """The source of the holds that the DC records when a node is lost. See docs/design/transitions.md."""

    def __init__(self, live_claim: Callable[[str, str], Claim | None]) -> None:
        self._live_claim = live_claim
        self.known: Holders = {}
        """All holders, including those that the DC's previous term has passed on."""
        self._of_this_term: dict[ClaimKey, bool] = {}

    def claimed(self, claim: Claim) -> None:
        """Record a claim. A new holder replaces the earlier holders that no longer claim the resource or role."""
        if claim.doubtful or claim.abandoned:
            return
        nodes = self.known.setdefault(claim.resource, {})
        is_new = claim.node not in nodes
        is_new_primary = claim.promoted and not nodes.get(claim.node)
        for other in list(nodes) if is_new or is_new_primary else ():
            live = self._live_claim(other, claim.resource)
            if is_new and live is None:
                del nodes[other]
            elif is_new_primary:
                nodes[other] = live is not None and live.promoted
        nodes[claim.node] = claim.promoted or nodes.get(claim.node, False)
        self._of_this_term[claim.key] = claim.promoted or self._of_this_term.get(claim.key, False)

    def clear(self) -> None:
        """Forget the claims that were recorded during this term."""
        self._of_this_term.clear()

    def node_down(self, node: str) -> None:
        """Forget a node that no longer runs any resources."""
        for nodes in self.known.values():
            nodes.pop(node, None)

    def find(self, may_inherit: Callable[[ClaimKey], bool]) -> Iterator[tuple[ClaimKey, bool]]:
        """Yield each holder and whether it holds the promoted role. `may_inherit` admits those of earlier terms."""
        for resource, nodes in self.known.items():
            for node, promoted in nodes.items():
                recent = self._of_this_term.get((node, resource))
                if (recent is None or promoted > recent) and may_inherit((node, resource)):
                    yield (node, resource), promoted
                elif recent is not None:
                    yield (node, resource), promoted and recent
