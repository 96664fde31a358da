"""Compares what a passive node reports about a resource with what the active node reports. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from host.health.failover.node_facts import Listener, NodeFacts, ResourceFacts, Unmet
from host.health.service_files.differences import compare, file_with_fixed_address, summarised
from host.health.service_files.items import NodeStates
from ipc.text.formatting import abbreviated
from lrmd.execution_outcome import printable
from manage.common.suggested_fix import advise
from manage.status.failover_readiness import DIFFERENCE, Effect, FailoverReason

REMEDIES = {
    "agent": advise("Install the agent on that node"),
    "program": advise("Install the program on that node"),
    "unit": advise("Install, unmask or correct the unit on that node"),
    "device": advise("Check that node's connection to the storage"),
    "interface": advise("Check that node's network configuration and cables"),
    "file": advise("Copy the file from the active node"),
    "configuration": advise("Correct the configuration on that node"),
    "certificate": advise("Copy the certificate and its key from the active node"),
    "permission": advise("Give the file the same owner and mode as on the active node"),
    "user": advise("Make sure that the user exists with the same UID on all nodes"),
    "port": advise("Stop that program, or move it to another port"),
    "secret": advise("Copy the secret from a node that has it", "cibsecret sync"),
}
"""The advice for each kind of problem that only the node inspection finds."""
_NO_RESULT = FailoverReason("not-checked", "inspection", "the node did not report")
_NO_NODES = FailoverReason("not-checked", "inspection", "no results from the nodes are available")
_DIFFERENCES_MAX = 3
_UNFINISHED = FailoverReason("not-checked", "inspection", "the node's checks did not reach every resource")


class NodeComparison:
    """Evaluates the facts of all nodes. With `shows_output`, reasons include the error messages of programs."""

    def __init__(self, facts: Mapping[str, NodeFacts], files: NodeStates, *, shows_output: bool) -> None:
        self._facts, self._shows_output = facts, shows_output
        self._files = files

    def reasons(
        self, resource: str, active: str, node: str, *, is_running: bool, shares_files: bool
    ) -> Iterator[FailoverReason]:
        """Yield the reasons against starting a primitive on `node`.

        If an instance `is_running` there, a takeover needs no start, so problems are only warnings.
        """
        here = self._of(resource, node)
        if here is None and not is_running:
            yield _UNFINISHED if node in self._facts else _NO_RESULT if self._facts else _NO_NODES
        if here is None:
            return
        unmet = list(here.unmet)
        if (reference := self._of(resource, active)) is not None:
            disproved = {(each.kind, each.subject) for each in reference.unmet}
            unmet = [
                one for one in unmet if one.certainty != "if-different" or (one.kind, one.subject) not in disproved
            ]
            unmet += _other_uids(here, reference, active) if shares_files else ()
            unmet += () if is_running else _occupied_ports(reference, self._facts[node])
        elif not is_running:
            yield FailoverReason("not-checked", "inspection", f"{active} reported nothing to compare with")
        for each in unmet:
            is_known = each.certainty == "certain" or (each.certainty == "if-different" and reference is not None)
            if is_known or not is_running:
                yield self._reason(resource, each, "warns" if is_running else "blocks" if is_known else "not-checked")

    def differences(
        self, resource: str, service: str, active: str, node: str, *, is_running: bool, shares_files: bool
    ) -> Iterator[FailoverReason]:
        """Yield how a primitive's files on `node` differ from the active node's, unless `reasons` reports that."""
        reference, here = self._of(resource, active), self._of(resource, node)
        if reference is None or here is None or not reference.items:
            return
        states = self._files.get(active, {}), self._files.get(node, {})
        known = {each.subject for each in here.unmet if each.certainty != "not-checked" and each not in reference.unmet}
        known |= {each.subject for each in _other_uids(here, reference, active) if shares_files}
        found = summarised(compare(reference.items, active, *states, shares_files=shares_files))
        for each in () if is_running else (each for each in found if each.change == "not-checked"):
            yield FailoverReason("not-checked", "files", printable(each.text), resource)
        texts = [each.text for each in found if each.change != "not-checked" and each.name not in known]
        texts = abbreviated(texts, _DIFFERENCES_MAX, "more differences")
        remedy = advise("List the differences", "crm resource diff-files", service)
        for text in texts:
            yield FailoverReason("warns" if is_running else "blocks", DIFFERENCE, printable(text), resource, remedy)
        for address in () if is_running else {each.address for each in reference.listeners}:
            is_own = address in self._facts[active].addresses and address not in self._facts[node].addresses
            if is_own and (path := file_with_fixed_address(reference.items, address, *states)):
                text = f"{resource} listens on {address}, which belongs to {active}, and {path} has it on both nodes"
                remedy = advise("Let the service listen on the virtual IP, or on each node's own address")
                yield FailoverReason("blocks", DIFFERENCE, printable(text), resource, remedy)

    def _of(self, resource: str, node: str) -> ResourceFacts | None:
        return self._facts[node].resources.get(resource) if node in self._facts else None

    def _reason(self, resource: str, unmet: Unmet, effect: Effect) -> FailoverReason:
        text = f"{unmet.text} ({unmet.output})" if unmet.output and self._shows_output else unmet.text
        remedy = None if effect == "not-checked" else REMEDIES.get(unmet.kind)
        if remedy and unmet.kind in ("file", "certificate", "permission"):
            remedy = advise(remedy.instruction, "crm resource copy-files", resource)
        return FailoverReason(effect, printable(unmet.kind), printable(text), resource, remedy)


def _other_uids(here: ResourceFacts, reference: ResourceFacts, active: str) -> Iterator[Unmet]:
    for user, uid in here.uids.items():
        if (expected := reference.uids.get(user, uid)) != uid:
            yield Unmet("user", user, f"the user {user} has UID {uid}, but {active} writes shared files as {expected}")


def _occupied_ports(reference: ResourceFacts, node: NodeFacts) -> Iterator[Unmet]:
    for other in (other for own in reference.listeners for other in node.listeners if _collide(own, other)):
        if owner := next((name for name, each in node.resources.items() if other in each.listeners), ""):
            yield Unmet("port", "", f"{owner} uses port {other.port}, unless the failover stops it", "not-checked")
        else:
            yield Unmet("port", "", f"{other.program} already listens on port {other.port}")


def _collide(one: Listener, other: Listener) -> bool:
    """Return whether two sockets cannot both be bound. The address `*` covers IPv4 and IPv6."""
    if one.port != other.port:
        return False
    addresses = {one.address, other.address}
    is_one_family = (":" in one.address) == (":" in other.address)
    return len(addresses) == 1 or "*" in addresses or (is_one_family and not addresses.isdisjoint(("0.0.0.0", "::")))
