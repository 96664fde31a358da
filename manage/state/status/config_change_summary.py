"""Summarises the configuration changes in a CIB patch as short labels, such as `standby of n1`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from cib.document import Document
from cib.patches.patch import Change, Create, Delete, Modify, Patch, read_fragment, touches_configuration
from cib.tree.elements import split_path
from cib.tree.xml import children, name_of, to_line
from cib.values.scalars import is_true

_SWITCHES = {
    "standby": ("standby of {}", "end of standby of {}"),
    "maintenance": ("maintenance of {}", "end of maintenance of {}"),
    "maintenance-mode": ("maintenance of the cluster", "end of maintenance of the cluster"),
    "is-managed": ("management of {} resumed", "management of {} suspended"),
}
"""For each boolean attribute, the labels for enabling and disabling it.

The console compares these labels with those from other nodes, which may run 1.2, so they must not change.
"""
_SWITCH_PHRASES = {
    "standby": ("put {} in standby", "took {} out of standby"),
    "maintenance": ("put {} in maintenance", "took {} out of maintenance"),
    "maintenance-mode": ("put the cluster in maintenance", "took the cluster out of maintenance"),
    "is-managed": ("resumed the management of {}", "suspended the management of {}"),
}
_UNNAMED_OPTION = "an option"
_ROLES = {"stopped": "stop of {}", "started": "start of {}", "promoted": "promotion of {}"}
_NAMED = frozenset({"primitive", "group", "clone", "master", "bundle", "template", "node"})
"""The object types that labels name. A change inside such an object is reported as a change of the object."""
_KINDS = {
    "resources": "resource", "nodes": "node", "constraints": "constraint", "tags": "tag", "alerts": "alert",
    "fencing-topology": "fencing level", "acls": "ACL entry", "rsc_defaults": "the resource defaults",
    "op_defaults": "the operation defaults",
}  # fmt: skip
"""The kind of the objects in each section of the configuration."""
DEFAULTS = {"rsc_defaults": "resource default", "op_defaults": "operation default"}
"""The name for a value in each section of defaults."""
_MOVE_CONSTRAINT = re.compile(r"cli-(?:ban|prefer)-(?P<resource>.+?)(?:-on-.+)?$")
_ID_OF_SWITCH = re.compile(rf".*-(?P<name>{'|'.join([*_SWITCHES, 'target-role'])})$")

Steps = list[tuple[str, str | None]]


class _Description(NamedTuple):
    label: str
    phrase: str
    """The predicate of a sentence whose subject is the user, such as `put n1 in standby`."""


def change_labels(patch: Patch, nodes: Document) -> list[str]:
    """Return a short description, such as `standby of n1`, of each configuration change in a CIB patch.

    `nodes` is used only to look up node names.
    """
    return list(dict.fromkeys(each.label for each in _descriptions(patch, nodes)))


def change_phrases(patch: Patch, nodes: Document) -> list[str]:
    """Return each configuration change in a CIB patch as words to follow the user's name."""
    return list(dict.fromkeys(each.phrase for each in _descriptions(patch, nodes)))


def _descriptions(patch: Patch, nodes: Document) -> Iterator[_Description]:
    for change in filter(touches_configuration, patch.changes):
        yield from _describe_defaults(change) or filter(None, (_describe(each, nodes) for each in _by_object(change)))


def _by_object(change: Change) -> list[Change]:
    """Split the creation of a section into the creations of its objects."""
    if not isinstance(change, Create) or change.path != "/cib/configuration" or change.xml.startswith(b"<!--"):
        return [change]
    section = read_fragment(change.xml)
    return [Create(f"{change.path}/{name_of(section)}", 0, to_line(each).encode()) for each in children(section)]


def _describe_defaults(change: Change) -> list[_Description]:
    """Describe each resource or operation default that a change sets."""
    steps, name, _ = _attribute_of(change)
    if len(steps) < 3 or (kind := DEFAULTS.get(steps[2][0])) is None:
        return []
    if isinstance(change, Create):
        names = [pair.get("name", "") for pair in read_fragment(change.xml).iter("nvpair")]
    else:
        names = [name] if isinstance(change, Modify) else []
    return [_Description(f"{kind} {each}", f"set the {kind} {each}") for each in names if each]


def label_for_enabling(attribute: str, about: str = "") -> str:
    """Return the label for a change that enables standby or maintenance on an object, such as `standby of n1`.

    The label is the same as the one that `change_labels` produces.
    """
    return _SWITCHES[attribute][0].format(about)


def labels_that_may_undo(deed: str) -> set[str]:
    """Return the labels of the configuration changes that may undo the change labelled `deed`.

    For example, `standby of n1` is undone by ending the standby. It may also be undone by an unspecified change to the
    node, labelled just `n1`, so both labels are returned.
    """
    for begins, ends in _SWITCHES.values():
        prefix, _, suffix = begins.partition("{}")
        if deed == begins:
            return {ends, _UNNAMED_OPTION}
        about = deed.removeprefix(prefix).removesuffix(suffix)
        if " " not in about and begins.format(about) == deed:
            return {ends.format(about), about}
    return set()


def _describe(change: Change, nodes: Document) -> _Description | None:
    steps, name, value = _attribute_of(change)
    if len(steps) < 4:
        return None  # The change concerns a whole section.
    about = _object_of(steps, nodes)
    if moved := _MOVE_CONSTRAINT.match(about):
        resource = moved["resource"]
        if isinstance(change, Delete):
            return _Description(f"end of a move of {resource}", f"removed a move or ban constraint of {resource}")
        return _Description(f"move of {resource}", f"added a move or ban constraint for {resource}")
    if name == "target-role":
        label = _ROLES.get(value.lower() or "started", "role change of {}").format(about)
        return _Description(label, f"requested the {label}")
    if name in _SWITCHES:
        # A deleted attribute takes its default, which is false except for is-managed.
        place = 0 if (is_true(value) if value else name == "is-managed") else 1
        return _Description(_SWITCHES[name][place].format(about), _SWITCH_PHRASES[name][place].format(about))
    if steps[2][0] == "crm_config":
        phrase = f"set the cluster property {name}" if name else "changed the cluster properties"
        return _Description(f"option {name}" if name else _UNNAMED_OPTION, phrase)
    named = f"{_KINDS[steps[2][0]]} {about}" if steps[2][0] in _KINDS else about
    if steps[-1][1] == about and isinstance(change, Create):
        return _Description(f"new: {about}", f"created {named}")
    if steps[-1][1] == about and isinstance(change, Delete):
        return _Description(f"removed: {about}", f"deleted {named}")
    return _Description(about, f"changed {named}")


def _attribute_of(change: Change) -> tuple[Steps, str, str]:
    """Return (XML path, attribute name, value) for one change in a CIB patch.

    The name and value are empty unless the change affects a single nvpair.
    """
    steps: Steps = list(split_path(change.path))
    if isinstance(change, Create):
        if change.xml.startswith(b"<!--"):
            return [], "", ""
        element = read_fragment(change.xml)
        steps.append((name_of(element), element.get("id")))
        pairs = [*element.iter("nvpair")]
        is_attribute = len(pairs) == 1 and name_of(element) not in _NAMED
        return steps, *((pairs[0].get("name", ""), pairs[0].get("value", "")) if is_attribute else ("", ""))
    if isinstance(change, Modify):
        values = dict(change.result) if steps[-1:] and steps[-1][0] == "nvpair" else {}
        return steps, values.get("name", ""), values.get("value", "")
    # A deletion includes only the ID, which by convention ends with the attribute name.
    found = _ID_OF_SWITCH.match(steps[-1][1] or "") if steps else None
    return steps, found["name"] if found is not None else "", ""


def _object_of(steps: Steps, nodes: Document) -> str:
    """Return the name of the innermost resource, node or other configuration object on the XML path `steps`."""
    named: Iterator[str] = (identity for tag, identity in reversed(steps) if tag in _NAMED and identity)
    found = next(named, steps[3][1] or steps[2][0])
    if steps[2][0] == "nodes":
        element = nodes.find(f"/cib/configuration/nodes/node[@id='{found}']")
        return element.get("uname", found) if element is not None else found
    return found
