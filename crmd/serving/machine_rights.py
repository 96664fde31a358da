"""What tools on a remote machine may do (pure): what agents need, and nothing by which it could take the cluster."""

from __future__ import annotations

import re

from msgspec.structs import replace

from cib.access.lists import EXEMPT
from cib.configuration import known_node_id, node_name
from cib.document import Document
from cib.tree.xml import finder
from crmd.messages import (
    AskClusterState,
    AskDisks,
    AskMessaging,
    AskOutline,
    CleanupResource,
    ClientRequest,
    Failed,
    FenceHistory,
    ListDivergences,
    QueryCib,
    QueryPrivate,
    Subscribe,
    UpdateAttribute,
    WaitIdle,
)
from ipc import exit_codes

CERTIFICATE = "certificate"
"""As `crmd.remote_access.machines` has it, which loads TLS."""
VALUE_MAX = 4096
ATTRIBUTES_MAX = 1000
"""Of one kind on one node; a machine adds none beyond."""
_NAME = re.compile(r"(?:#health|[A-Za-z0-9_])[\w.:#+@/-]{0,255}", re.ASCII)
_STEERING = re.compile(r"(shutdown|terminate|standby|maintenance|(fail-count-|last-failure-|#).*)", re.IGNORECASE)
_PAIRS = {
    "forever": ("nodes", finder("instance_attributes/nvpair")),
    "reboot": ("status", finder("transient_attributes/*/nvpair")),
}


def of_machine(request: ClientRequest, machine: str, document: Document) -> ClientRequest | Failed:
    """The request as it is to be carried out, or its refusal."""
    if getattr(request, "user", "") not in ("", *EXEMPT):
        return _refused(request, machine, "act for another user")
    match request:
        case UpdateAttribute():
            request = replace(request, node=node_name(document, request.node or machine))
            if known_node_id(document, request.node) is None:
                return Failed(request.id, exit_codes.NO_SUCH, f"node {request.node[:64]!a} is not known")
            what = _forbidden(request, machine, document)
            return _refused(request, machine, what) if what else request
        case CleanupResource():
            if request.node not in ("", machine):
                return _refused(request, machine, "clean up on other nodes")
            return replace(request, node=machine)
        case QueryCib() | Subscribe() | QueryPrivate() | FenceHistory(cleanup=False) | WaitIdle():
            return request
        case AskClusterState() | AskMessaging() | AskOutline() | AskDisks() | ListDivergences():
            return request
    return _refused(request, machine, "do that: they read, set attributes, and clean up on their own node")


def _forbidden(request: UpdateAttribute, machine: str, document: Document) -> str:
    name = request.name
    if not _NAME.fullmatch(name) or len(request.value or "") > VALUE_MAX:
        return f"set an attribute of such a name, or one longer than {VALUE_MAX} characters"
    if request.lifetime == "forever":
        if request.node != machine:
            return "change permanent attributes of other nodes"
        # The id of a value is made of the names of its set and its own, and could be that of a certificate's.
        if name.lower().endswith(CERTIFICATE) or request.set_name:
            return "change a certificate, or name a set of permanent attributes"
    elif request.node != machine and _STEERING.fullmatch(name):
        return f"change the attribute {name} of other nodes"
    names = _names(document, request) if request.value is not None else []
    return f"give a node more than {ATTRIBUTES_MAX} attributes" * (len(names) >= ATTRIBUTES_MAX and name not in names)


def _names(document: Document, request: UpdateAttribute) -> list[str]:
    place, pairs = _PAIRS[request.lifetime]
    section = document.section(place)
    found = (node for node in (section if section is not None else ()) if node.get("uname") == request.node)
    return [pair.get("name", "") for node in found for pair in pairs(node)]


def _refused(request: ClientRequest, machine: str, what: str) -> Failed:
    text = f"tools on the remote node {machine} may not {what}; enter it on a member of the cluster"
    return Failed(request.id, exit_codes.INSUFFICIENT_PRIVILEGES, text)
