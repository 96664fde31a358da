"""Completes the actual states with the claim ledger, which outlasts operation histories (docs/design/claims.md)."""

from __future__ import annotations

from cib.document import Document
from cib.typed_views.claims import Claim, claims
from manage.state.status.model import ClusterStatus, ResourceView
from pengine.explain.actual_state import Observed, combine

_HAS_RESULT = "status/node_state[@uname=$node]/lrm/lrm_resources/lrm_resource[@id=$resource]/lrm_rsc_op[@call-id!='-1']"


def add_last_known_nodes(status: ClusterStatus, document: Document) -> None:
    """Mark a resource as unknown, not as inactive, while a claim shows that it may be active on some node."""
    found = _unexplained_claims(status, document)
    if not found:
        return
    observed = {top.id: _with_claims(top, found) for top in status.resources}
    tops = {top.id for top in status.resources if any(each.id in found for each in top.primitives())}
    for place, service in enumerate(status.services):
        if not tops.isdisjoint(service.resources):
            actual = combine([each for name in service.resources for each in observed.get(name, ())])
            status.services[place] = service.with_actual(actual)


def _unexplained_claims(status: ClusterStatus, document: Document) -> dict[str, list[Claim]]:
    """Return the claims that no operation history confirms or contradicts, by resource."""
    views = (each for top in status.resources for each in top.primitives())
    active = {(node.name, view.id) for view in views for node in view.nodes}
    online = {node.name for node in status.nodes if node.online}
    found: dict[str, list[Claim]] = {}
    for claim in claims(document) if status.resources else ():
        if claim.key not in active and not (claim.node in online and _has_result(document, claim)):
            found.setdefault(claim.resource, []).append(claim)
    return found


def _with_claims(top: ResourceView, found: dict[str, list[Claim]]) -> list[Observed]:
    """Record the claims in the views of inactive primitives, and return the state of all primitives."""
    views = [each for each in top.primitives() if each.observed is not None]
    surplus = []
    for name, last in {each.id: each for each in views}.items():
        idle = [each for each in views if each.id == name and not each.nodes] if name in found else []
        for claim in found.get(name, ()):
            view = idle.pop() if idle else None
            known = (view or last).observed
            assert known is not None
            claimed = known._replace(condition="unknown", nodes=(claim.node,), is_promoted=claim.promoted)
            if view is not None:
                view.observed = claimed
            else:
                surplus.append(claimed._replace(instance=known.instance and claim.node))
    return [*(each.observed for each in views if each.observed is not None), *surplus]


def _has_result(document: Document, claim: Claim) -> bool:
    """Return whether an agent has reported the resource's state on the node. A claim also precedes every start."""
    return bool(document.root.xpath(_HAS_RESULT, node=claim.node, resource=claim.resource))
