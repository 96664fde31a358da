"""Reads the claim ledger, which records where resources may be active. See docs/design/claims.md."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from cib.document import Document
from cib.tree.xml import Element
from cib.values.attribute_names import base_name

LEDGER_PATH = "/cib/status/claims"
SAVED_SET = "pacekeeper-claims"
"""The ID of the property set with the claims that must survive a full cluster stop."""
SAVED_PATH = f"/cib/configuration/crm_config/cluster_property_set[@id='{SAVED_SET}']"
SAVED_PREFIX = "pacekeeper-claim-"
"""The name prefix of the properties in `SAVED_SET`."""

HOLDS_PATH = "status/node_state/lrm/holds"
"""The records of the restarts that need not wait for a lost node's fencing. See docs/design/transitions.md."""

LEFT = "left"
"""A value of `Claim.saved`: the node left the cluster with the resource still running."""
UNREACHABLE = "unreachable"
"""A value of `Claim.saved`: the node is lost or is about to leave."""

ClaimKey = tuple[str, str]
"""A node and a resource."""


class Claim(msgspec.Struct, frozen=True):
    """The record that a resource may be active on a node."""

    node: str
    resource: str
    """The resource's name in operations. Only a globally unique clone has instance numbers."""
    standard: str = ""
    provider: str = ""
    type: str = ""
    """The agent's type. Empty if the agent is unknown."""
    promoted: bool = False
    parameters: str = ""
    """The digest of the start parameters. Empty if they are unknown."""
    identified_by: tuple[str, ...] = ()
    """The names of the parameters that identify the controlled object, such as a device."""
    identity: str = ""
    """The digest of the values of `identified_by`."""
    shared: bool = False
    """Whether another configured resource was active with the same identity."""
    launcher: str = ""
    """The container or virtual machine resource that runs a guest or bundle node."""
    saved: str = ""
    """The reason why the claim is also stored in the configuration: `LEFT`, `UNREACHABLE` or none."""
    abandoned: bool = False
    """Whether an administrator has cleaned up the deleted resource, so that the cluster does not stop it."""
    doubtful: bool = False
    """Whether the only evidence is an inconclusive probe that the DC is still repeating."""

    @property
    def key(self) -> ClaimKey:
        return self.node, self.resource

    @property
    def primitive(self) -> str:
        """The ID of the resource's primitive in the configuration."""
        return base_name(self.resource.partition("@")[0])

    @property
    def role(self) -> str:
        return "Promoted" if self.promoted else "Started"

    def attributes(self) -> dict[str, str]:
        """Return the stored form of the claim, without empty values."""
        values = {
            "node": self.node,
            "resource": self.resource,
            "agent": f"{self.standard}:{self.provider}:{self.type}" if self.type else "",
            "role": self.role,
            "parameters": self.parameters,
            "identified-by": ",".join(self.identified_by),
            "identity": self.identity,
            "shared": "true" if self.shared else "",
            "launcher": self.launcher,
            "saved": self.saved,
            "abandoned": "true" if self.abandoned else "",
            "doubtful": "true" if self.doubtful else "",
        }
        return {name: value for name, value in values.items() if value}

    def to_text(self) -> str:
        """Return the claim as the value of a property."""
        return " ".join(f"{name}={value}" for name, value in self.attributes().items())


def ledger_element(document: Document) -> Element | None:
    """Return the `claims` element, or None if it is missing or the CIB names another DC than its writer."""
    ledger = document.find(LEDGER_PATH)
    return ledger if ledger is not None and ledger.get("dc-uuid") == document.root.get("dc-uuid") else None


def claims(document: Document) -> list[Claim]:
    """Return the claims in the ledger, or the saved claims if the status section has no valid ledger."""
    ledger = ledger_element(document)
    return [claim for _, claim in _stored_in(document.find(SAVED_PATH) if ledger is None else ledger)]


def saved_claims(document: Document) -> list[Claim]:
    """Return the claims that are stored in the configuration."""
    return [claim for _, claim in _stored_in(document.find(SAVED_PATH))]


def records_of(document: Document, primitives: set[str]) -> Iterator[Element]:
    """Yield the ledger's elements that name one of these primitives."""
    for path in (LEDGER_PATH, SAVED_PATH):
        stored = _stored_in(document.find(path))
        yield from (element for element, claim in stored if {claim.primitive, claim.launcher} & primitives)
    yield from (each for each in document.root.iterfind("status/claims/suspended/*") if each.get("name") in primitives)
    holds = document.root.iterfind(f"{HOLDS_PATH}/hold")
    yield from (each for each in holds if not primitives.isdisjoint(map(base_name, each.get("started", "").split())))


def _stored_in(parent: Element | None) -> Iterator[tuple[Element, Claim]]:
    for element in () if parent is None else parent.iterchildren("claim", "nvpair"):
        if element.tag == "claim":
            values = dict(element.items())
        else:
            values = dict(word.partition("=")[::2] for word in element.get("value", "").split())
        if values.get("node") and values.get("resource"):
            yield element, _claim(values)


def _claim(values: Mapping[str, str]) -> Claim:
    standard, _, rest = values.get("agent", "").partition(":")
    provider, _, kind = rest.partition(":")
    return Claim(
        values["node"],
        values["resource"],
        standard,
        provider,
        kind,
        promoted=values.get("role") == "Promoted",
        parameters=values.get("parameters", ""),
        identified_by=tuple(filter(None, values.get("identified-by", "").split(","))),
        identity=values.get("identity", ""),
        shared="shared" in values,
        launcher=values.get("launcher", ""),
        saved=values.get("saved", ""),
        abandoned="abandoned" in values,
        doubtful="doubtful" in values,
    )
