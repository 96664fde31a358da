"""Manage nodes in the CIB: permanent and transient attributes, standby, adding and removing."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from cib.configuration import LAST_NODE_ID, node_number, voteless_nodes
from cib.requests import Request
from cib.status import delete_foreign_attribute, set_transient_attribute
from cib.tree.xml import Element, children, descendants, new_element, to_line
from cib.values.attribute_names import REMOVAL
from ipc import exit_codes
from manage.cib_backend import Backend, BackendError, own_name
from manage.common.action_error import ActionError
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.error_conversion import client_errors_as
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.change.operation import reject_fencing
from manage.configuration.change.review import Review
from manage.configuration.editing.sections import section_for
from manage.configuration.editing.working_copy import WorkingCopy

Lifetime = Literal["forever", "reboot"]


class AttributePlace(Struct, frozen=True):
    """A node attribute's value, with the IDs of its nvpair and attribute set."""

    value: str
    pair_id: str
    set_id: str


def node_element(copy: WorkingCopy, name: str) -> Element:
    """Return the CIB's `node` element for a node name or ID.

    For a remote or guest node that has no such element yet, return a new one that is added to the CIB only when an
    attribute is set. Raises ActionError.
    """
    if (element := copy.find_node(name)) is not None:
        return element
    known = copy.all_node_names()
    if name in known:
        return new_element("node", {"id": name, "uname": name, "type": "remote"})
    near = did_you_mean(name, known) or f"; nodes: {', '.join(known) or 'none'}"
    raise ActionError(exit_codes.NO_SUCH, f"node '{name}' is not known{near}")


def _status_element(cib: Element, node: Element) -> Element | None:
    for section in children(cib):
        if section.tag == "status":
            for state in children(section):
                if state.get("id") == node.get("id") or state.get("uname") == node.get("uname"):
                    return state
    return None


def find_attribute(
    copy: WorkingCopy, node: Element, name: str, lifetime: Lifetime, tag: str = "instance_attributes"
) -> AttributePlace | None:
    """Return a node's permanent or transient attribute, or None if it is unset."""
    holders = [node]
    if lifetime == "reboot":
        state = _status_element(copy.cib, node)
        holders = [] if state is None else [e for e in children(state) if e.tag == "transient_attributes"]
    for content in (content for holder in holders for content in children(holder)):
        if content.tag == tag:
            for pair in children(content):
                if pair.get("name") == name:
                    return AttributePlace(pair.get("value", ""), pair.get("id", ""), content.get("id", ""))
    return None


def set_attribute(
    copy: WorkingCopy, node: Element, name: str, value: str, tag: str = "instance_attributes", set_name: str = ""
) -> AttributePlace:
    """Set a permanent node attribute. A new attribute goes into `set_name`, by default `nodes-<id>`."""
    if node.getparent() is None:
        node = copy.document.add(section_for(copy.document, "node"), "node", dict(node.items()))
    for known in children(node):
        if known.tag == tag:
            for pair in children(known):
                if pair.get("name") == name and (not set_name or known.get("id") == set_name):
                    copy.document.set_attribute(pair, "value", value)
                    return AttributePlace(value, pair.get("id", ""), known.get("id", ""))
    set_id = set_name or (f"nodes-{node.get('id')}" + ("-utilization" if tag == "utilization" else ""))
    content = next((e for e in children(node) if e.get("id") == set_id), None)
    if content is None:
        content = copy.document.add(node, tag, {"id": set_id})
    pair_id = f"{set_id}-{name}".replace("#", ".")
    copy.document.add(content, "nvpair", {"id": pair_id, "name": name, "value": value})
    return AttributePlace(value, pair_id, set_id)


def delete_attribute(
    copy: WorkingCopy, node: Element, name: str, tag: str = "instance_attributes", set_name: str = ""
) -> AttributePlace | None:
    """Delete a permanent node attribute, optionally from one set only. Return it, or None if it was unset."""
    for content in children(node):
        if content.tag == tag and set_name in ("", content.get("id")):
            for pair in children(content):
                if pair.get("name") == name:
                    copy.document.remove(pair)
                    return AttributePlace(pair.get("value", ""), pair.get("id", ""), content.get("id", ""))
    return None


def change_attribute(
    backend: Backend,
    node: str,
    name: str,
    value: str | None,
    lifetime: Lifetime,
    set_name: str = "",
    *,
    force: bool = False,
) -> None:
    """Set a node attribute, or delete it if `value` is None. Raises Failure.

    Unless `force` is set, a change of maintenance mode is rejected if it would get a node fenced.
    """
    if backend.live:
        if (name, lifetime) == ("maintenance", "forever") and not force:
            _check_maintenance(backend, node or own_name(backend), value or "off")
        with client_errors_as(BackendError):
            backend.client().update_attribute(name, value, node=node, lifetime=lifetime, set_name=set_name)
        return
    if lifetime == "reboot":
        _change_status_attribute(backend, node, name, value)
        return

    def change(copy: WorkingCopy) -> None:
        element = node_element(copy, node)
        if value is None:
            while delete_attribute(copy, element, name, set_name=set_name):
                pass  # A value in another set would otherwise take effect.
        else:
            set_attribute(copy, element, name, value, set_name=set_name)

    edit(backend, change, with_status=False)


def _check_maintenance(backend: Backend, node: str, value: str) -> None:
    copy = read_copy(backend)
    # A name that is unknown here is left to the controller, which also resolves other spellings.
    if copy.find_node(node) is not None:
        set_attribute(copy, node_element(copy, node), "maintenance", value)
        reject_fencing(Review(copy, backend))


def _change_status_attribute(backend: Backend, node: str, name: str, value: str | None) -> None:
    """Write a transient attribute to the status section of a CIB file, as the attribute manager would."""
    copy = read_copy(backend)
    element = node_element(copy, node)
    identifier, uname = element.get("id", ""), element.get("uname", "")
    there = find_attribute(copy, element, name, "reboot")
    if value is not None and there is not None and there.pair_id:
        pair = to_line(new_element("nvpair", {"id": there.pair_id, "value": value})).encode()
        backend.apply([Request(op="modify", xpath=f"/cib/status/node_state[@id='{identifier}']", xml=pair)])
        return
    requests = [delete_foreign_attribute(identifier, name)]
    if value is not None:
        marks = {"remote_node": "true"} if element.get("type") == "remote" else {}
        state = to_line(new_element("node_state", {"id": identifier, "uname": uname, **marks})).encode()
        requests.append(Request(op="modify", section="status", xml=state, allow_create=True))
        requests.append(set_transient_attribute(identifier, name, value))
    backend.apply(requests)


def add_node(copy: WorkingCopy, name: str, wanted_id: str = "") -> None:
    """Add a voting node to the configuration, which allows it to join. Raises ActionError.

    `wanted_id` is its Corosync node ID.
    """
    if name in voteless_nodes(copy.document):
        raise ActionError(exit_codes.EXISTS, f"node '{name}' is a remote or guest node and cannot be a voting member")
    if name in copy.node_names():
        raise ActionError(exit_codes.EXISTS, f"node '{name}' is already in the configuration")
    identity = _new_id(copy, name, wanted_id)
    copy.document.add(section_for(copy.document, "node"), "node", {"id": identity, "uname": name})


def _new_id(copy: WorkingCopy, name: str, wanted: str) -> str:
    """Choose the CIB ID of a new node.

    Reuse its ID from the status section if it has one, or else use `wanted` if that is free. Failing both, use the next
    number if the existing nodes have numeric IDs, and the node's name if they do not.
    """
    states = [state for section in children(copy.cib) if section.tag == "status" for state in children(section)]
    known = next((state.get("id", "") for state in states if state.get("uname") == name), "")
    if known:
        return known
    listed = [element for element in copy.objects() if element.tag == "node"]
    if wanted and all(element.get("id") != wanted for element in (*states, *listed)):
        return wanted
    options = [element for element in descendants(copy.root) if element.get("name") == LAST_NODE_ID]
    if not options:
        return name
    numbers = [element.get("id", "") for element in (*states, *listed)] + [pair.get("value", "") for pair in options]
    return str(max(node_number(text) for text in numbers) + 1)


def remove_node(copy: WorkingCopy, name: str) -> None:
    """Remove a node, and thus its vote, from the configuration. Raises ActionError."""
    if (node := node_element(copy, name)).getparent() is not None:
        copy.document.remove(node)


def delete_node_status(backend: Backend, identifier: str, name: str) -> None:
    """Delete a node's entry from the status section."""
    backend.apply([Request(op="delete", xpath=f"/cib/status/node_state[@uname='{name}']", multiple=True)])


def standby_value(copy: WorkingCopy, node: Element) -> tuple[str, Lifetime] | None:
    """Return the value and lifetime of a node's standby attribute. The transient attribute takes precedence."""
    lifetimes: tuple[Lifetime, ...] = ("reboot", "forever")
    for lifetime in lifetimes:
        place = find_attribute(copy, node, "standby", lifetime)
        if place is not None:
            return place.value, lifetime
    return None


def set_standby(names: list[str], value: str, copy: WorkingCopy) -> None:
    """Set the permanent attribute, and remove the transient one that would override it."""
    for name in names:
        set_attribute(copy, node_element(copy, name), "standby", value)
        for pair in copy.cib.xpath(
            "status/node_state[@uname=$name]/transient_attributes//*[@name='standby']", name=name
        ):
            copy.document.remove(pair)


def end_standby(backend: Backend, name: str) -> bool:
    """Delete a node's permanent and transient standby attributes. Return whether one existed. Raises ActionError.

    An exported `standby=off` would end an operator's standby whenever the export is loaded.
    """
    copy = read_copy(backend)
    node = node_element(copy, name)
    was = standby_value(copy, node) is not None
    lifetimes: tuple[Lifetime, ...] = ("reboot", "forever")
    for lifetime in lifetimes:
        if find_attribute(copy, node, "standby", lifetime) is not None:
            change_attribute(backend, name, "standby", None, lifetime)
    if find_attribute(copy, node, REMOVAL, "reboot") is not None:
        change_attribute(backend, name, REMOVAL, None, "reboot")
    return was


def set_maintenance(backend: Backend, name: str, *, enabled: bool, force: bool = False) -> None:
    """Put a node in maintenance mode, or delete its `maintenance` attribute. Raises Failure."""
    node_element(read_copy(backend), name)
    change_attribute(backend, name, "maintenance", "on" if enabled else None, "forever", force=force)
