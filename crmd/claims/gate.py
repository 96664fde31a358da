"""Rejects an action that conflicts with a claim, regardless of the plan that contains the action."""

from __future__ import annotations

from collections.abc import Callable

from cib.typed_views.claims import LEFT, Claim
from cib.values.attribute_names import base_name
from cib.values.scalars import leading_integer
from crmd.claims.evidence import activates, needs_claims
from crmd.claims.identity import identity_of
from crmd.claims.ledger import Ledger
from crmd.recorded.cib_view import CibView
from crmd.recorded.graph_filters import may_run_beside
from crmd.recorded.transition_actions import meta
from lrmd.action_types import is_probe
from lrmd.messages import Operation
from pengine.graph import Action


class Gate:
    """The check that every resource operation of a transition passes before the DC sends it."""

    def __init__(self, ledger: Ledger, cib: CibView, is_reachable: Callable[[str], bool]) -> None:
        self._ledger = ledger
        self._cib = cib
        self._is_reachable = is_reachable

    def admit(self, action: Action, operation: Operation, *, may_delay: bool) -> Claim | None:
        """Return a claim that blocks the action. If there is none, record the action in the ledger.

        With `may_delay`, a probe also waits for the stop of another resource that controls the same object.
        """
        node = action.node_name or ""
        if not needs_claims(operation.agent) or not self._is_reachable(node):
            return None
        conflicts: list[Claim] = []
        if activates(operation):
            conflicts = self._conflicts(action, operation, node)
        elif operation.action == "migrate_to":
            conflicts = self._conflicts(action, operation, meta(action, "migrate_target"))
        elif may_delay and is_probe(operation):
            conflicts = [each for each in self._predecessors(operation) if each.node == node]
        if conflicts:
            return min(conflicts, key=lambda each: self._is_reachable(each.node))
        self._ledger.requested(node, operation)
        return None

    def running_launcher(self, guest: str) -> Claim | None:
        """Return the claim of a container or virtual machine that must end before its node counts as fenced."""
        launchers = dict.fromkeys(each.launcher for each in self._ledger.on_node(guest))
        return next((claim for name in launchers for claim in self._ledger.of_primitive(name)), None)

    def _conflicts(self, action: Action, operation: Operation, node: str) -> list[Claim]:
        name = operation.resource
        own = ((node, name), (meta(action, "migrate_source"), name))
        related = (*self._ledger.of_primitive(base_name(name)), *self._predecessors(operation))
        others = [each for each in related if each.key not in own and not self._is_waived(action, each)]
        if operation.action == "promote":
            promoted = [each for each in others if each.promoted]
            return promoted if len(promoted) >= _limit(action, "promoted_max") else []
        claim = self._ledger.get(node, name)
        if claim is not None and operation.action == "start" and _controls_another_object(claim, operation):
            return [claim]  # The start would overwrite the only record of that object.
        others = [each for each in others if not _are_distinct_instances(name, each.resource)]
        limit = _limit(action, "clone_max") if base_name(name) == name else 1
        if len(others) < limit or (limit > 1 and may_run_beside(action, len(self._cib.node_names()))):
            # The clone's limit does not show that another resource tolerates a second instance.
            return [each for each in others if each.node == node or each.primitive != base_name(name)]
        return others

    def _predecessors(self, operation: Operation) -> list[Claim]:
        """Return the outdated claims of other resources for the object that an operation controls."""
        primitive, ledger = base_name(operation.resource), self._ledger
        same = ledger.for_object(operation.agent.type, operation.parameters)
        return [each for each in same if each.primitive != primitive and ledger.configured.is_outdated(each)]

    def _is_waived(self, action: Action, claim: Claim) -> bool:
        return action.precedes_fencing and claim.saved != LEFT and not self._is_reachable(claim.node)


def _limit(action: Action, name: str) -> int:
    return leading_integer(meta(action, name)) or 1


def _controls_another_object(claim: Claim, operation: Operation) -> bool:
    return claim.identity != identity_of(claim.identified_by, operation.agent.type, operation.parameters)


def _are_distinct_instances(one: str, other: str) -> bool:
    """Return whether two names have different instance numbers of a globally unique clone."""
    numbers = {name.removeprefix(base_name(name)) for name in (one, other)}
    return len(numbers - {""}) == 2
