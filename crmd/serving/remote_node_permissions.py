"""Restricts tools on remote nodes and in containers to what agents need, so that they cannot take over the cluster."""

from __future__ import annotations

import re
from dataclasses import dataclass

from msgspec.structs import replace

from cib.access.acls import EXEMPT
from cib.configuration import known_node_id, node_name
from cib.document import Document
from cib.requests import Request
from cib.tree.xml import Element, add_element, elements, finder, new_element, parse_input, serialise, tag_of
from crmd.messages import (
    ApplyCib,
    AskClusterState,
    AskDisks,
    AskMessaging,
    AskOutline,
    CleanupResource,
    ClientRequest,
    Failed,
    FenceHistory,
    FromBundle,
    ListDivergences,
    QueryCib,
    QueryPrivate,
    Subscribe,
    UpdateAttribute,
    WaitIdle,
)
from ipc import exit_codes
from ipc.bundle_mounts import REPLICATION

CERTIFICATE = "certificate"
"""A copy of the attribute name in `crmd.remote_access.remote_node_certificates`, because importing it would
load TLS.
"""
VALUE_MAX = 4096
ATTRIBUTES_MAX = 1000
"""The number of permanent or transient attributes per node above which a remote node cannot add more."""
_NAME = re.compile(r"(?:#health|#utilization:\w|#delay:|[A-Za-z0-9_])[\w.:#+@/-]{0,255}", re.ASCII)
_STEERING = re.compile(r"(shutdown|terminate|standby|maintenance|(fail-count-|last-failure-|#).*)", re.IGNORECASE)
_PAIRS = {
    "forever": ("nodes", finder("instance_attributes/nvpair")),
    "reboot": ("status", finder("transient_attributes/*/nvpair")),
}
_CAPACITIES = finder("transient_attributes/utilization/nvpair")
_REPLICA = re.compile(r"-\d+$")
_REPLICATION_SET = re.compile(r"\w{1,64}_replication|cib-bootstrap-options", re.ASCII)
_PROPERTIES = finder("cluster_property_set/nvpair")
_KNOWN_THERE = finder("lrm/lrm_resources/lrm_resource")
_BUNDLES = finder("bundle")


class _Forbidden(Exception):
    """Raised if a remote node may not make a request.

    The exception text is a verb phrase that describes the forbidden action. It is inserted after the words "may not" in
    the error message.
    """


def authorise_remote_request(
    request: ClientRequest, machine: str, document: Document, bundle: str = ""
) -> ClientRequest | Failed:
    """Check a request from a tool on a remote node or in a bundle.

    Return the request, restricted to what that node may do, or an error reply if it is forbidden. `bundle` names the
    calling bundle node.
    """
    try:
        return _permitted(request, _Caller(machine, bundle, document))
    except _Forbidden as what:
        where = f"in the bundle {bundle[:64]}" if bundle else f"on the remote node {machine}"
        text = f"tools {where} may not {what}; run the command on a full cluster node"
        return Failed(request.id, exit_codes.INSUFFICIENT_PRIVILEGES, text)


@dataclass(frozen=True, slots=True)
class _Caller:
    machine: str
    bundle: str
    document: Document

    def node(self) -> str:
        """Return the name of the remote or bundle node that sent the request.

        Raise `_Forbidden` if the request claims to come from a bundle node that does not run on the sending host.
        """
        if self.bundle:
            self._definition()
        return self.bundle or self.machine

    def is_near(self, node: str) -> bool:
        """Return whether `node` is the remote or bundle node that sent the request, that node's host, or another
        replica of the same bundle.
        """
        is_replica = bool(self.bundle) and _REPLICA.sub("", node) == self._definition().get("id") != node
        return is_replica or node in (self.machine, self.bundle)

    def has(self, resource: str) -> bool:
        """Return whether a resource belongs to the node that sent the request.

        For a bundle node, the resource must be in its container. For a remote node, the resource must have an operation
        history there.
        """
        if self.bundle:
            return any(each.get("id") == resource for each in self._definition().iterchildren("primitive"))
        return resource in self._known_there()

    def _definition(self) -> Element:
        name, number = _REPLICA.sub("", self.bundle), self.bundle.rpartition("-")[2]
        known, section = self._known_there(), self.document.section("resources")
        for each in _BUNDLES(section) if section is not None else ():
            if each.get("id") == name and any(f"{name}-{tag_of(part)}-{number}" in known for part in elements(each)):
                return each
        raise _Forbidden(f"change anything, because their container is not known on {self.machine}")

    def _known_there(self) -> set[str]:
        states = _nodes(self.document, "status", self.machine)
        return {each.get("id", "").partition(":")[0] for state in states for each in _KNOWN_THERE(state)}


def _permitted(request: ClientRequest, asker: _Caller) -> ClientRequest | Failed:
    """Return a remote node's request restricted to what that node may do, or raise `_Forbidden`."""
    if getattr(request, "user", "") not in ("", *EXEMPT):
        raise _Forbidden("act for another user")
    match request:
        case UpdateAttribute():
            request = replace(request, node=node_name(asker.document, request.node or asker.machine))
            if request.node != asker.bundle and known_node_id(asker.document, request.node) is None:
                return Failed(request.id, exit_codes.NO_SUCH, f"node {request.node[:64]!a} is not known")
            _check_attribute(request, asker)
            return request
        case CleanupResource():
            if request.node not in ("", asker.node()):
                raise _Forbidden("clean up on other nodes")
            return replace(request, node=asker.node())
        case ApplyCib(requests=(Request(op="modify", section="crm_config", xpath="") as change,), force=False):
            return replace(request, requests=(_replication(change, asker),))
        case QueryCib() | Subscribe() | QueryPrivate() | FenceHistory(cleanup=False) | WaitIdle() | FromBundle():
            return request
        case AskClusterState() | AskMessaging() | AskOutline() | AskDisks() | ListDivergences():
            return request
    raise _Forbidden(
        "make this request (they can only read the cluster state, set node attributes and clean up "
        "resources on their own node)"
    )


def _check_attribute(request: UpdateAttribute, asker: _Caller) -> None:
    name = request.name
    if not _NAME.fullmatch(name) or len(request.value or "") > VALUE_MAX:
        raise _Forbidden(f"set an attribute with an invalid name, or with a value longer than {VALUE_MAX} characters")
    if request.lifetime == "forever":
        if not asker.is_near(request.node):
            raise _Forbidden("change permanent attributes of other nodes")
        # An nvpair's ID is built from its set's name and its own, so it could collide with a certificate's.
        if name.lower().endswith(CERTIFICATE) or request.set_name:
            raise _Forbidden(
                "change a node's certificate attribute, or choose the attribute set in which a permanent "
                "node attribute is stored"
            )
    is_steering = _STEERING.fullmatch(name) or _is_capacity(asker.document, request)
    if (is_steering or request.node == asker.bundle) and request.node != asker.node():
        raise _Forbidden(f"change the attribute {name} of other nodes")
    names = _names(asker.document, request) if request.value is not None else []
    if len(names) >= ATTRIBUTES_MAX and name not in names:
        raise _Forbidden(f"give a node more than {ATTRIBUTES_MAX} attributes")


def _is_capacity(document: Document, request: UpdateAttribute) -> bool:
    """Return whether a request names a transient utilization attribute, which can be updated without its prefix."""
    states = _nodes(document, "status", request.node) if request.lifetime == "reboot" else []
    return any(pair.get("name") == request.name for state in states for pair in _CAPACITIES(state))


def _replication(change: Request, asker: _Caller) -> Request:
    """Validate a remote node's request to change a cluster property.

    A remote node may change only the property in which the agent of one of its own resources stores its replication
    state. Return a new request built only from the validated values, or raise `_Forbidden` or `CibError`.
    """
    given = parse_input(change.xml, "the change")
    pairs = list(given.iter("nvpair"))
    name, value = (pairs[0].get(key, "") if len(pairs) == 1 else "" for key in ("name", "value"))
    set_id = given.get("id", "")
    is_own = name.endswith(REPLICATION) and _NAME.fullmatch(name) and asker.has(name.removesuffix(REPLICATION))
    if not is_own or len(value) > VALUE_MAX:
        raise _Forbidden(
            f"change cluster properties (the only exception is RESOURCE{REPLICATION}, which holds the "
            "replication state of one of their own resources)"
        )
    section = asker.document.section("crm_config")
    present = _PROPERTIES(section) if section is not None else []
    if same := [each for each in present if each.get("name") == name]:
        return Request(
            "modify", "crm_config", xml=serialise(new_element("nvpair", id=same[0].get("id", ""), value=value))
        )
    identifier = f"{set_id}-{name}"
    if not _REPLICATION_SET.fullmatch(set_id) or any(each.get("id") == identifier for each in present):
        raise _Forbidden(f"store {name} in that property set")
    made = new_element("cluster_property_set", id=set_id)
    add_element(made, "nvpair", id=identifier, name=name, value=value)
    return Request("modify", "crm_config", xml=serialise(made), allow_create=True)


def _names(document: Document, request: UpdateAttribute) -> list[str]:
    place, pairs = _PAIRS[request.lifetime]
    return [pair.get("name", "") for node in _nodes(document, place, request.node) for pair in pairs(node)]


def _nodes(document: Document, place: str, name: str) -> list[Element]:
    section = document.section(place)
    return [node for node in (section if section is not None else ()) if node.get("uname") == name]
