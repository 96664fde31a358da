"""Adjusts the status of a CIB that was filtered by ACLs, so that hidden objects are not reported as missing."""

from __future__ import annotations

from msgspec.structs import replace

from cib.tree.schema_versions import NONE
from cib.tree.xml import Element, add_element, parse_xml, serialise
from crmd.messages import ClusterState
from manage.state.status.model import ClusterStatus
from pengine.explain.availability_types import Service

_ONLINE = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
_OFFLINE = {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"}
HIDDEN = "your ACL hides its state"


def with_membership(xml: bytes, state: ClusterState) -> bytes:
    """Add the quorum state, the DC and the membership to a CIB from which ACLs may have removed them.

    The values come from the controller's `state`, which every user may read. Raises CibError.
    """
    root = parse_xml(xml)
    status = root.find("status")
    status = add_element(root, "status") if status is None else status
    states = {each.get("id"): each for each in status.iterchildren("node_state")}
    root.set("validate-with", root.get("validate-with", NONE))
    root.set("have-quorum", root.get("have-quorum", str(int(state.quorate))))
    for node in root.iterfind("configuration/nodes/node[@uname]"):
        number, name = node.get("id", ""), node.get("uname", "")
        if name == state.dc:
            root.set("dc-uuid", number)
        known = states[number] if number in states else add_element(status, "node_state")
        if known.get("crmd") is None and node.get("type") != "remote":
            known.attrib.update({"id": number, "uname": name, **(_ONLINE if name in state.members else _OFFLINE)})
    return serialise(root)


def mark_hidden(status: ClusterStatus, root: Element) -> None:
    """Correct a status that was computed from the ACL-filtered CIB `root`, so that hidden data is not treated as
    absent.
    """
    recorded = {each.get("id", "").partition(":")[0] for each in root.iterfind("status//lrm_resource[lrm_rsc_op]")}
    status.resources = [each for each in status.resources if not each.orphaned]
    for view in (each for top in status.resources for each in top.primitives()):
        view.is_hidden = view.id not in recorded
    for node in status.nodes:
        node.running = [each for each in node.running if not each.orphaned]
    status.services = [_visible_state(each, recorded) for each in status.services]
    status.advice = []


def _visible_state(service: Service, recorded: set[str]) -> Service:
    """Return a service's status without the planned recovery, which cannot be predicted from an ACL-filtered CIB."""
    if service.is_served or not service.is_expected:
        return service
    plain = replace(service, targets=(), awaited=(), connecting=())
    if any(recorded.isdisjoint(part.primitives) for part in service.parts):
        return plain.as_unknown(HIDDEN)
    return replace(plain, state="down", text="is not running")
