"""Compares what a passive node reports about a resource with what the active node reports. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ipc.text.control_characters import printable
from manage.common.suggested_fix import advise
from manage.health.failover_readiness.node_facts import Listener, NodeFacts, ResourceFacts, Unmet
from manage.resources.service_files.differences import Difference, file_with_fixed_address, summarised
from manage.resources.service_files.setups import Setups
from manage.state.status.failover_readiness import (
    DIFFERENCE,
    LOCAL_DATA,
    NOT_COMPARED,
    UNREADY_ACTIVE,
    Effect,
    FailoverReason,
)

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
    "credential": advise("Encrypt the credential again on that node, and add its file to exclude-files"),
    "secret": advise("Copy the secret from a node that has it", "cibsecret sync"),
}
"""The advice for each kind of problem that only the node inspection finds."""
_NO_RESULT = FailoverReason("not-checked", "inspection", "the node did not report")
_NO_NODES = FailoverReason("not-checked", "inspection", "no results from the nodes are available")
_UNFINISHED = FailoverReason("not-checked", "inspection", "the node's checks did not reach every resource")


class NodeComparison:
    """Evaluates the facts of all nodes. With `shows_output`, reasons include the error messages of programs."""

    def __init__(self, facts: Mapping[str, NodeFacts], setups: Setups, *, shows_output: bool) -> None:
        self._facts, self._shows_output = facts, shows_output
        self._setups = setups
        self._compared: dict[tuple[str, str, str, bool], list[Difference]] = {}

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
        """Yield how a primitive's setup on `node` differs from the reference, unless `reasons` reports that."""
        source = self._setups.references.get(resource) or active
        reference, here = self._of(resource, source), self._of(resource, node)
        if reference is None or here is None or not reference.items or node == source:
            return
        states = self._setups.files.get(source, {}), self._setups.files.get(node, {})
        known = {each.subject for each in here.unmet if each.certainty != "not-checked" and each not in reference.unmet}
        known |= {each.subject for each in _other_uids(here, reference, active) if shares_files}
        found = self._between(resource, source, node, shares_files=shares_files)
        for each in () if is_running else (each for each in found if each.change == "not-checked"):
            yield FailoverReason("not-checked", NOT_COMPARED, printable(each.text), resource)
        found = [each for each in found if each.change != "not-checked" and not each.is_inherited]
        remedy = advise("List the differences", "crm resource diff-files", service)
        for text in (printable(each.text) for each in found if each.name not in known):
            yield FailoverReason("warns" if is_running else "blocks", DIFFERENCE, text, resource, remedy)
        for address in () if is_running or source != active else {each.address for each in reference.listeners}:
            is_own = address in self._facts[active].addresses and address not in self._facts[node].addresses
            if is_own and (path := file_with_fixed_address(reference.items, address, *states)):
                text = f"{resource} listens on {address}, which belongs to {active}, and {path} has it on both nodes"
                remedy = advise("Let the service listen on the virtual IP, or on each node's own address")
                yield FailoverReason("blocks", DIFFERENCE, printable(text), resource, remedy)

    def of_active_node(
        self, resource: str, service: str, active: str, *, shares_files: bool
    ) -> Iterator[FailoverReason]:
        """Yield what the active node lacks, compared with the nodes on which the service ran or was ready to run."""
        remedy = advise("List the differences", "crm resource diff-files", service)
        texts: list[str] = []
        if (source := self._setups.references.get(resource)) is None:
            for node in (each for each in self._facts if each != active):
                found = self._between(resource, active, node, shares_files=shares_files)
                texts += (f"{node} has an uncopied change of {each.name}" for each in found if each.is_inherited)
        elif source and (reference := self._of(resource, source)) is not None and reference.items:
            found = self._between(resource, source, active, shares_files=shares_files)
            texts = [f"compared with {source}, {each.text}" for each in found if each.change != "not-checked"]
        elif (own := self._of(resource, active)) is not None and own.items:
            texts = ["it differed from the previous active node, and no other node is now both online and ready"]
        for text in texts:
            yield FailoverReason("warns", UNREADY_ACTIVE, printable(text), resource, remedy, (active,))

    def local_data(self, resource: str, service: str, active: str) -> Iterator[FailoverReason]:
        """Yield a reason for each directory that a failover would leave on the active node."""
        remedy = advise("Share, replicate or declare the data. For the choices", "crm resource files", service)
        for path, place in (self._of(resource, active) or ResourceFacts()).data.items():
            if place == "local":
                text = f"{path} is on the local disk of {active}"
                yield FailoverReason("blocks", LOCAL_DATA, printable(text), resource, remedy)

    def _between(self, resource: str, source: str, node: str, *, shares_files: bool) -> list[Difference]:
        if (key := (resource, source, node, shares_files)) not in self._compared:
            uses, facts, found = self._of(resource, source), self._of(resource, node), []
            if uses is not None and facts is not None and uses.items:
                found = self._setups.differences(resource, (source, uses), (node, facts), shares_files=shares_files)
            self._compared[key] = summarised(each for each in found if not each.is_harmless)
        return self._compared[key]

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
    if one.port != other.port or one.program == other.program == "systemd":  # The service's own socket unit listens.
        return False
    addresses = {one.address, other.address}
    is_one_family = (":" in one.address) == (":" in other.address)
    return len(addresses) == 1 or "*" in addresses or (is_one_family and not addresses.isdisjoint(("0.0.0.0", "::")))
