"""The DC's authoritative copy of the claims, indexed by node, resource and controlled object."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from cib.document import Document
from cib.typed_views.claims import LEFT, Claim, ClaimKey, claims, ledger_element
from cib.typed_views.status_view import HistoryEntryView, resource_history
from crmd.claims import evidence
from crmd.claims.holders import LastHolders
from crmd.claims.identity import ConfiguredObjects, identity_of, with_unknown_parameters
from crmd.recorded.cib_view import CibView
from crmd.recorded.operation_history import may_run
from crmd.recorded.remote_node_states import state_of
from lrmd.action_types import PROMOTED_EXITS, is_probe, may_be_active
from lrmd.messages import (
    AgentName,
    AgentTraits,
    Finished,
    Operation,
    OperationStatus,
    ResourceState,
    ResourceTable,
    outer_name,
)

_Index = defaultdict[str, dict[ClaimKey, Claim]]


class Ledger:
    """The claims during one DC's term. Every change is noted in `changed` until it is written to the CIB."""

    def __init__(self, cib: CibView) -> None:
        self._cib = cib
        self._claims: dict[ClaimKey, Claim] = {}
        self._by_node: _Index = defaultdict(dict)
        self._by_primitive: _Index = defaultdict(dict)
        self._by_launcher: _Index = defaultdict(dict)
        self._exclusive: _Index = defaultdict(dict)
        self._shared: _Index = defaultdict(dict)
        self._identifying_names: dict[tuple[str, ...], None] = {}
        self._traits: dict[AgentName, AgentTraits] = {}
        self._newest_calls: defaultdict[str, dict[str, int]] = defaultdict(dict)
        """By node and resource, the call ID of the newest non-recurring result."""
        self._configured: ConfiguredObjects | None = None
        self.unanswered: dict[ClaimKey, str] = {}
        """The transition keys of the activating requests that have no result yet."""
        self._first_starts: dict[ClaimKey, str] = {}
        """The transition keys of the unanswered starts that created their claims."""
        self.changed: dict[ClaimKey, None] = {}
        self.holders = LastHolders(self.get)
        self.was_missing = False
        """Whether the CIB had no ledger when this term began, as after the restart of all controllers."""

    def load(self) -> None:
        """Read the previous DC's claims from the CIB, or derive them if the CIB has no ledger."""
        document = self._cib.document
        self.was_missing = ledger_element(document) is None
        if self.was_missing:
            for claim in _claims_in_histories(document):
                if evidence.needs_claims(AgentName(claim.standard, claim.provider, claim.type)):
                    self.put(with_unknown_parameters(claim))
        for claim in claims(document):
            self._store(claim.key, claim)
        self.changed.clear()
        self.holders.clear()  # The previous DC may have moved these resources since its last patch.

    # Queries

    def __iter__(self) -> Iterator[Claim]:
        return iter(list(self._claims.values()))

    def get(self, node: str, resource: str) -> Claim | None:
        return self._claims.get((node, resource))

    def nodes(self) -> list[str]:
        """Return the nodes that have claims."""
        return list(self._by_node)

    def on_node(self, node: str) -> list[Claim]:
        return _found(self._by_node, node)

    def of_primitive(self, primitive: str) -> list[Claim]:
        return _found(self._by_primitive, primitive)

    def inside(self, launcher: str) -> list[Claim]:
        """Return the claims within a container or virtual machine."""
        return _found(self._by_launcher, launcher)

    def for_object(self, agent_type: str, parameters: Mapping[str, str]) -> list[Claim]:
        """Return the exclusive claims for the object that a resource with these parameters controls."""
        identities = (identity_of(names, agent_type, parameters) for names in self._identifying_names)
        return [claim for identity in identities for claim in _found(self._exclusive, identity)]

    def twins_of(self, claim: Claim) -> list[Claim]:
        """Return the claims of other resources for the same object on the same node."""
        same = _found(self._exclusive, claim.identity) if claim.parameters else ()
        return [each for each in same if each.node == claim.node and each.primitive != claim.primitive]

    @property
    def configured(self) -> ConfiguredObjects:
        """The current configuration, for comparison with claims."""
        document, known = self._cib.document, self._configured
        if known is None or known.document is not document or known.version != document.version.configuration:
            known = self._configured = ConfiguredObjects(document)
        return known

    # Evidence

    def requested(self, node: str, operation: Operation) -> None:
        """Record an operation that is about to be sent, or that a joining node reports as in flight."""
        key = (node, operation.resource)
        if evidence.activates(operation) and evidence.needs_claims(operation.agent):
            if operation.action == "start" and key not in self._claims:
                self._first_starts[key] = operation.transition_key
            self._release_inside(operation.resource)
            self.put(evidence.after_request(self._claims.get(key), node, operation, self._traits.get(operation.agent)))
            self.unanswered[key] = operation.transition_key
        elif operation.action in ("stop", "demote") or is_probe(operation):
            self.unanswered.pop(key, None)  # The executor runs this operation after the unanswered one.

    def finished(self, node: str, result: Finished) -> None:
        """Apply an operation result, unless a later request or result supersedes it."""
        operation, newest = result.operation, self._newest_calls[node]
        key = (node, operation.resource)
        if result.traits is not None:
            self._traits[operation.agent] = result.traits
        is_early = self.unanswered.get(key, operation.transition_key) != operation.transition_key
        if is_early or result.call_id < newest.get(operation.resource, 0) or not evidence.needs_claims(operation.agent):
            return
        self.unanswered.pop(key, None)
        if not operation.interval_ms:
            newest[operation.resource] = result.call_id
        is_first_start = self._first_starts.pop(key, None) == operation.transition_key
        if is_first_start and result.status is OperationStatus.NOT_INSTALLED:
            self.release(key)
        elif claim := evidence.after_result(self._claims.get(key), node, result):
            self.put(replace(claim, saved=""))
        elif operation.action == "stop":
            self.release(key)
        else:
            self._store(key, None)  # A virtual machine may have been migrated by hand, with the resources inside.

    def reported(self, node: str, table: ResourceTable) -> None:
        """Rebuild a joining node's claims from the state of its executor."""
        active, newest = set(table.active_order), {}
        found = {each.key: each for each in self.on_node(node) if each.abandoned}
        for state in table.resources:
            name = state.resource
            newest[name] = max((each.call_id for each in state.history if not each.operation.interval_ms), default=0)
            is_active = name in active or outer_name(name, node) in active
            claim = evidence.after_report(self.get(node, name), node, state, is_active=is_active)
            if claim is not None and evidence.needs_claims(state.agent):
                found[claim.key] = claim
            elif is_active and evidence.needs_claims(state.agent):
                self._note_crashed(node, state)
        for claim in self.on_node(node):
            self.unanswered.pop(claim.key, None)
            if claim.key not in found:
                self._store(claim.key, None)
        for claim in found.values():
            self.put(replace(claim, saved=""))
        self._newest_calls[node] = newest

    def _note_crashed(self, node: str, state: ResourceState) -> None:
        """Record a node as the holder of a resource that a monitor has found dead, and that no DC has stopped yet."""
        singles = tuple(each for each in state.history if not each.operation.interval_ms)
        if claim := evidence.after_report(None, node, replace(state, history=singles), is_active=True):
            self.holders.claimed(claim)

    def node_down(self, node: str, *, is_certain: bool = True) -> None:
        """Release a node's claims. If the node is only assumed to be down, keep those that it left running."""
        self._newest_calls.pop(node, None)
        self.holders.node_down(node)
        for claim in self.on_node(node):
            if is_certain or claim.saved != LEFT:
                self.release(claim.key)

    # Changes

    def release(self, key: ClaimKey) -> None:
        """Release a claim. The last claim of a container or virtual machine also releases the claims inside."""
        self._store(key, None)
        self._release_inside(key[1])

    def _release_inside(self, launcher: str) -> None:
        for inner in () if launcher in self._by_primitive else self.inside(launcher):
            self.release(inner.key)

    def put(self, claim: Claim) -> None:
        """Create or update a claim."""
        before = self._claims.get(claim.key)
        if not claim.launcher:
            guest = self._cib.remote_nodes().get(claim.node)
            claim = replace(claim, launcher=guest.launcher if guest else state_of(self._cib, claim.node).container)
        if before is not None and before.identity == claim.identity:
            claim = replace(claim, shared=before.shared)
        elif claim.parameters and claim.identity:
            claim = replace(claim, shared=self._share(claim))
        self._store(claim.key, claim)
        self.holders.claimed(claim)

    def _share(self, claim: Claim) -> bool:
        """Return whether other configured resources are active with a claim's identity, and mark them as shared."""
        others = (each for each in _found(self._exclusive, claim.identity) if each.primitive != claim.primitive)
        for other in others:
            if not (self.configured.is_outdated(other) or self.configured.is_outdated(claim)):
                self._store(other.key, replace(other, shared=True))
        return any(each.primitive != claim.primitive for each in self._shared.get(claim.identity, {}).values())

    def _store(self, key: ClaimKey, claim: Claim | None) -> None:
        before = self._claims.get(key)
        if claim == before:
            return
        self.changed[key] = None
        for index, name in self._places(before) if before else ():
            del index[name][key]
            if not index[name]:
                del index[name]
        if claim is None:
            del self._claims[key]
            self.unanswered.pop(key, None)
            return
        self._claims[key] = claim
        self._identifying_names[claim.identified_by] = None
        for index, name in self._places(claim):
            index[name][key] = claim

    def _places(self, claim: Claim) -> list[tuple[_Index, str]]:
        places = (
            (self._by_node, claim.node),
            (self._by_primitive, claim.primitive),
            (self._by_launcher, claim.launcher),
            (self._shared if claim.shared else self._exclusive, claim.identity),
        )
        return [each for each in places if each[1]]


def _found(index: _Index, name: str) -> list[Claim]:
    return list(index[name].values()) if name in index else []


def _claims_in_histories(document: Document) -> Iterator[Claim]:
    """Yield a claim for each operation history that does not prove its resource to be stopped."""
    for state in document.root.iterfind("status/node_state[@uname]"):
        for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
            name = history.get("id", "")
            entries = resource_history(document, state.get("id", ""), name)
            if role := _role_in_history(entries, history.get("last-role", "")):
                agent = (history.get("class", ""), history.get("provider", ""), history.get("type", ""))
                yield Claim(state.get("uname", ""), name, *agent, promoted=role == "Promoted")


def _role_in_history(entries: tuple[HistoryEntryView, ...], last_role: str) -> str:
    singles = [each for each in entries if not each.interval_ms]
    for entry in singles:
        if entry.status == OperationStatus.PENDING and entry.operation != "monitor":
            return "Promoted" if entry.operation in ("promote", "demote") else "Started"
    results = tuple(each for each in singles if each.status != OperationStatus.PENDING)
    if not results:
        return last_role
    last = max(results, key=lambda each: each.call_id)
    if not may_run(results) or (last.operation == "monitor" and not may_be_active(last.rc, OperationStatus.DONE)):
        return ""
    return "Promoted" if last.rc in PROMOTED_EXITS or last.operation == "promote" else "Started"
