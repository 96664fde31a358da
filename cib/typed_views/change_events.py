"""Converts a CIB patch to typed change events, so that the controller can react without reading XML.

The cost depends only on the patch, apart from looking up node names by id.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from cib.document import Document
from cib.patches.patch import Attributes, Create, Delete, Modify, Move, Patch, read_fragment
from cib.patches.patch import Change as PatchChange
from cib.tree.elements import attributes_of, split_path
from cib.tree.xml import Element, elements, name_of
from cib.values.attribute_names import transient_name
from cib.values.scalars import leading_integer
from ipc.text.integer_parsing import is_number

RELOAD_OF = "reload-of"
"""The attribute that marks a history entry as a reload. It names the call, because an update cannot remove it."""
_DONE, _NOT_INSTALLED = 0, 7
_NO_RESULT = (-1, 1)
"""The `op-status` values for pending and cancelled operations."""
_DEGRADED = (190, 191)
_ANSWERS = (0, 2, 5, 7, 8, *_DEGRADED)


class ConfigurationChanged(msgspec.Struct, frozen=True, tag=True):
    """The configuration changed. `sections` lists each affected section once, in patch order."""

    sections: tuple[str, ...]


class CibAttributesChanged(msgspec.Struct, frozen=True, tag=True):
    """Attributes of the `cib` element changed, other than the version and authorship."""

    changed: Attributes
    removed: tuple[str, ...]


class NodeStateChanged(msgspec.Struct, frozen=True, tag=True):
    """A `node_state` was created or its attributes changed. `attributes` holds all current ones."""

    node: str
    changed: Attributes
    attributes: Attributes


class NodeStateRemoved(msgspec.Struct, frozen=True, tag=True):
    """A node's whole `node_state` element was removed."""

    node: str


class OperationRecorded(msgspec.Struct, frozen=True, tag=True):
    """An operation result was written to a resource's history in the CIB."""

    node: str
    resource: str
    entry: str
    """The entry's id: vip_last_0, vip_last_failure_0, vip_monitor_10000."""
    operation: str
    interval_ms: int
    operation_key: str
    transition_key: str
    transition_magic: str
    rc: int
    status: int
    call_id: int
    last_rc_change: int
    exit_reason: str
    exec_ms: int = 0
    is_reload: bool = False
    """Whether a start or monitor entry is the result of a reload."""

    @property
    def has_failed(self) -> bool:
        """Whether the result was unexpected. A probe that finds the resource active or not installed has not failed."""
        if self.status != _DONE:
            return self.status not in _NO_RESULT and not (self.is_probe and self.status == _NOT_INSTALLED)
        if self.is_probe:
            return self.rc not in _ANSWERS
        _, _, expected, *_ = *self.transition_key.split(":"), "", "", ""
        return self.rc != (int(expected) if is_number(expected) else 0) and self.rc not in _DEGRADED

    @property
    def is_probe(self) -> bool:
        """Whether the operation is a probe, which is a non-recurring monitor."""
        return self.operation == "monitor" and not self.interval_ms


class OperationForgotten(msgspec.Struct, frozen=True, tag=True):
    """An entry was removed from a resource's operation history in the CIB."""

    node: str
    resource: str
    entry: str


class ResourceHistoryRemoved(msgspec.Struct, frozen=True, tag=True):
    """A resource's history on a node was removed. An empty `resource` means all resources."""

    node: str
    resource: str


class AttributeChanged(msgspec.Struct, frozen=True, tag=True):
    """A transient node attribute was set, or was deleted if `value` is None.

    A patch gives only the id of a deleted attribute, so its name is derived by removing the id's prefix.
    """

    node: str
    name: str
    value: str | None


class AttributesRemoved(msgspec.Struct, frozen=True, tag=True):
    """All transient attributes of a node were removed."""

    node: str


class TicketsChanged(msgspec.Struct, frozen=True, tag=True):
    """A ticket was granted, revoked or changed."""


class DocumentReplaced(msgspec.Struct, frozen=True, tag=True):
    """The change cannot be described in detail, so consumers must read the whole document again."""


Change = (
    ConfigurationChanged
    | CibAttributesChanged
    | NodeStateChanged
    | NodeStateRemoved
    | OperationRecorded
    | OperationForgotten
    | ResourceHistoryRemoved
    | AttributeChanged
    | AttributesRemoved
    | TicketsChanged
    | DocumentReplaced
)

_UNINTERESTING = frozenset(
    {
        "admin_epoch",
        "epoch",
        "num_updates",
        "cib-last-written",
        "update-origin",
        "update-client",
        "update-user",
        "crm-debug-origin",
    }
)
_CONFIGURATION = "/cib/configuration/"
_Steps = Sequence[tuple[str, str | None]]


def classify(patch: Patch, document: Document) -> list[Change]:
    """Return a patch's changes as typed events, in order. `document` must already have the patch applied."""
    reading = _Classifier(document)
    for change in patch.changes:
        reading.add(change)
    return reading.result()


def deleted_attributes(patch: Patch, document: Document) -> list[tuple[str, str]]:
    """Return the (node, name) of each transient attribute that the patch deletes individually."""
    reading = _Classifier(document)
    for change in patch.changes:
        if isinstance(change, Delete) and "/transient_attributes" in change.path:
            reading.add(change)
    return [(change.node, change.name) for change in reading.result() if isinstance(change, AttributeChanged)]


class _Classifier:
    """Collects the typed change events for one patch."""

    def __init__(self, document: Document) -> None:
        self._document = document
        self._changes: list[Change] = []
        self._sections: dict[str, None] = {}

    def result(self) -> list[Change]:
        if not self._sections:
            return self._changes
        return [ConfigurationChanged(tuple(self._sections)), *self._changes]

    def add(self, change: PatchChange) -> None:
        if change.path.startswith(_CONFIGURATION):
            # Only the section matters, and a large patch can have thousands of these changes.
            self._sections.setdefault(_section_of(change.path))
            return
        steps: _Steps = split_path(change.path)
        if isinstance(change, Create) and len(steps) <= 2 and not change.xml.startswith(b"<!--"):
            element = read_fragment(change.xml)
            steps = [*steps, (name_of(element), element.get("id"))]
            self._created(steps, element)
            return
        if len(steps) < 2:
            self._outer(change)
        elif steps[1][0] == "configuration":
            self._sections.setdefault(_new_section(change))
        elif steps[1][0] == "status":
            self._status(steps, change)
        else:
            self._changes.append(DocumentReplaced())

    def _created(self, steps: _Steps, element: Element) -> None:
        if steps[1][0] == "configuration":
            self._sections.setdefault(steps[2][0] if len(steps) > 2 else "configuration")
        elif len(steps) == 3 and steps[1][0] == "status":
            self._changes.extend(self._read_element(steps, element))
        else:
            self._changes.append(DocumentReplaced())

    def _outer(self, change: PatchChange) -> None:
        if not isinstance(change, Modify):
            self._changes.append(DocumentReplaced())
            return
        changed = tuple(pair for pair in change.changed if pair[0] not in _UNINTERESTING)
        removed = tuple(name for name in change.removed if name not in _UNINTERESTING)
        if changed or removed:
            self._changes.append(CibAttributesChanged(changed, removed))

    def _status(self, steps: _Steps, change: PatchChange) -> None:
        if isinstance(change, Move) or change.path.endswith("/comment"):
            return
        if isinstance(change, Modify):
            self._changes.extend(self._read_attributes(steps, change.result, change.changed))
        elif isinstance(change, Delete):
            self._changes.extend(self._read_removal(steps))
        elif not change.xml.startswith(b"<!--"):
            element = read_fragment(change.xml)
            self._changes.extend(self._read_element([*steps, (name_of(element), element.get("id"))], element))

    def _read_element(self, steps: _Steps, element: Element) -> Iterator[Change]:
        attributes = attributes_of(element)
        yield from self._read_attributes(steps, attributes, attributes)
        for child in elements(element):
            yield from self._read_element([*steps, (name_of(child), child.get("id"))], child)

    def _read_attributes(self, steps: _Steps, attributes: Attributes, changed: Attributes) -> Iterator[Change]:
        name = steps[-1][0]
        if name == "lrm_rsc_op":
            yield operation_of(self._node(steps), _id_of(steps, "lrm_resource"), dict(attributes))
        elif name == "nvpair":
            values = dict(attributes)
            attribute = transient_name(steps[-2][0], values.get("name", ""))
            yield AttributeChanged(self._node(steps), attribute, values.get("value", ""))
        elif name == "node_state":
            interesting = tuple(pair for pair in changed if pair[0] not in _UNINTERESTING)
            if interesting:
                yield NodeStateChanged(dict(attributes).get("uname") or self._node(steps), interesting, attributes)
        elif name in ("tickets", "ticket_state"):
            yield TicketsChanged()

    def _read_removal(self, steps: _Steps) -> Iterator[Change]:
        name, identity = steps[-1]
        node = self._node(steps)
        if name == "status":
            yield DocumentReplaced()
        elif name == "node_state":
            yield NodeStateRemoved(node)
        elif name in ("lrm", "lrm_resources"):
            yield ResourceHistoryRemoved(node, "")
        elif name == "lrm_resource":
            yield ResourceHistoryRemoved(node, identity or "")
        elif name == "lrm_rsc_op":
            yield OperationForgotten(node, _id_of(steps, "lrm_resource"), identity or "")
        elif name == "nvpair":
            set_tag, set_id = steps[-2]
            yield AttributeChanged(node, transient_name(set_tag, (identity or "").removeprefix(f"{set_id}-")), None)
        elif name in ("transient_attributes", "instance_attributes", "utilization"):
            yield AttributesRemoved(node)
        elif name in ("tickets", "ticket_state"):
            yield TicketsChanged()

    def _node(self, steps: _Steps) -> str:
        """Return the name of the node in a status path, or its id if the name is unknown."""
        identity = _id_of(steps, "node_state")
        for path in (f"/cib/status/node_state[@id='{identity}']", f"/cib/configuration/nodes/node[@id='{identity}']"):
            element = self._document.find(path)
            if element is not None and element.get("uname"):
                return element.get("uname", identity)
        return identity


def _new_section(change: PatchChange) -> str:
    """Return the CIB section that is affected by a patch change whose path is the `configuration` element.

    This is the new section's name if the change creates one, and "configuration" otherwise.
    """
    return name_of(read_fragment(change.xml)) if isinstance(change, Create) else "configuration"


def _section_of(path: str) -> str:
    """Return the section of the configuration that a path leads into."""
    return path[len(_CONFIGURATION) :].split("/", 1)[0].split("[", 1)[0]


def _id_of(steps: _Steps, name: str) -> str:
    return next((identity or "" for step, identity in steps if step == name), "")


def operation_of(node: str, resource: str, values: dict[str, str]) -> OperationRecorded:
    """Build a history entry from the attributes of an `lrm_rsc_op` element."""

    def number(name: str, default: int) -> int:
        found = leading_integer(values.get(name))
        return default if found is None else found

    return OperationRecorded(
        node=node,
        resource=resource,
        entry=values.get("id", ""),
        operation=values.get("operation", ""),
        interval_ms=number("interval", 0),
        operation_key=values.get("operation_key", ""),
        transition_key=values.get("transition-key", ""),
        transition_magic=values.get("transition-magic", ""),
        rc=number("rc-code", 0),
        status=number("op-status", 0),
        call_id=number("call-id", -1),
        last_rc_change=number("last-rc-change", 0),
        exit_reason=values.get("exit-reason", ""),
        exec_ms=number("exec-time", 0),
        is_reload=values.get(RELOAD_OF) == f"{values.get('call-id')}:{values.get('last-rc-change')}",
    )
