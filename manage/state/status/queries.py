"""Fast status queries on a CIB, such as where a resource is active or whether a node is online."""

from __future__ import annotations

from collections.abc import Collection

from cib.document import Document
from cib.tree.xml import Element, children, clone, descendants, finder, shell_of, without_status
from cib.typed_views.claims import claims
from cib.values.attribute_names import base_name
from cib.values.scalars import is_true
from ipc.text.integer_parsing import is_number
from manage.state.status.model import ClusterStatus
from manage.state.status.reader import read_status


def _status(cib: Element) -> Element | None:
    return next((child for child in children(cib) if child.tag == "status"), None)


def node_is_online(cib: Element, name: str) -> bool:
    """Return whether the status section lists a node as an online member of the cluster."""
    status = _status(cib)
    for state in [] if status is None else children(status):
        if state.get("uname") == name:
            membership = state.get("in_ccm", "").lower()
            member = membership in ("true", "1", "yes", "on") or (is_number(membership) and int(membership) > 0)
            if is_true(state.get("remote_node")):
                return member
            online = state.get("crmd", "").lower()
            up = online == "online" or (is_number(online) and int(online) > 0)
            return member and up and state.get("join") == "member"
    return False


def partial_status(document: Document, resources: Collection[str]) -> ClusterStatus:
    """Return a status that is accurate only for `resources` and the other members of their groups and clones.

    Skipping unrelated resources saves most of the work in a large cluster. Raises cib.errors.CibError.
    """
    status = _status(document.root)
    if status is None or _HAS_REMOTE_NODES(document.root):
        return read_status(document)
    names = {base_name(name) for name in resources}
    cib = without_status(document.root)
    unrelated = []
    for whole in cib.iterfind("configuration/resources/*"):
        inside = {each.get("id", "") for each in whole.iter("primitive", "group", "clone", "master")}
        if not names.isdisjoint(inside):
            names |= inside
        elif inside:
            unrelated.append(whole)
    if not _HAS_ID_REFS(cib):
        needed = set(_POSSIBLE_FENCE_DEVICES(cib))
        for each in (*unrelated, *cib.iterfind("configuration/constraints/*"), *cib.iterfind("configuration/tags/*")):
            if each not in needed and (parent := each.getparent()) is not None:
                parent.remove(each)
    cib.append(_with_histories_of(status, names))
    return read_status(Document(cib))


_HAS_REMOTE_NODES = finder(
    "status/node_state[@remote_node] | configuration/resources/bundle | configuration/resources//*[@type='remote']"
    " | configuration/resources//nvpair[@name='remote-node']"
)
"""Finds remote, guest and bundle nodes, whose state depends on the operation history of other resources."""
_HAS_ID_REFS = finder("configuration//*[@id-ref]")
_POSSIBLE_FENCE_DEVICES = finder(
    "configuration/resources/*[descendant-or-self::primitive[@class='stonith' or @template]]"
)
"""Finds the resources that may be fencing devices."""


def _with_histories_of(element: Element, names: set[str]) -> Element:
    if element.tag not in ("status", "node_state", "lrm", "lrm_resources"):
        return clone(element)
    copy = shell_of(element)
    kept = (each for each in children(element) if each.tag != "lrm_resource" or base_name(each.get("id", "")) in names)
    copy.extend([_with_histories_of(each, names) for each in kept])
    return copy


def active_among(cib: Element, resources: list[str]) -> list[str]:
    """Return the given resources that may be active on any node, in their original order."""
    active = {each.primitive for each in claims(Document(cib)) if not each.abandoned}
    if not active and not _has_history(cib):
        return []
    pending = list(partial_status(Document(cib), resources).resources)
    while pending:
        view = pending.pop()
        pending += view.children
        if view.running_on() or any(each.id in active for each in view.primitives()):
            active |= {view.id, view.full_id}
    return [name for name in resources if name in active]


def _has_history(cib: Element) -> bool:
    status = _status(cib)
    return status is not None and any(element.tag == "lrm_resource" for element in descendants(status))


def active_nodes(cib: Element, resource: str) -> list[str]:
    """Return the nodes on which any part of a resource is active."""
    if not _has_history(cib):
        return []
    found = []
    pending = list(partial_status(Document(cib), [resource]).resources)
    while pending:
        view = pending.pop(0)
        if resource in (view.id, view.full_id):
            found += [node.name for node in view.places() if node.name not in found]
        else:
            pending += view.children
    return found


def placed_on(cib: Element, resource: str) -> list[str]:
    """Return the nodes on which a resource runs, for use by the move and ban commands.

    For a resource inside a bundle, return the nodes that host the containers.
    """
    bundles = cib.iterfind("configuration/resources/bundle")
    around = (each.get("id", "") for each in bundles for inner in each.iter("primitive") if inner.get("id") == resource)
    return active_nodes(cib, next(around, resource))


def running_on(cib: Element, node: str) -> list[str]:
    """Return the IDs of the primitives that may be active on a node."""
    primitives = [inner for view in read_status(Document(cib)).resources for inner in view.primitives()]
    shown = (view.id for view in primitives if any(each.name == node for each in view.nodes))
    return list(dict.fromkeys((*shown, *claimed_on(cib, node))))


def claimed_on(cib: Element, node: str) -> list[str]:
    """Return the primitives that the claim ledger lists as possibly active on a node."""
    return sorted({each.primitive for each in claims(Document(cib)) if each.node == node})
