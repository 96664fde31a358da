"""Helpers for building XML from parsed objects: reference resolution and ID assignment.

IDs that a line omits are reused from the object's previous version, or generated.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from msgspec import Struct, field

from cib.access.masking import without_secrets
from cib.tree.xml import Element, children, descendants, find_by_id
from ipc.access.secret_masking import MASK
from manage.common.crm_syntax_errors import LanguageError

_WITHOUT_ID = frozenset(
    {"operations", "select", "select_nodes", "select_fencing", "select_resources", "select_attributes", "docker",
     "podman", "rkt", "network", "storage", "fencing-topology", "resource_ref", "obj_ref", "role", "role_ref"}
)  # fmt: skip


class OpenReference(Struct, frozen=True):
    """A reference to an element that may not have been defined yet."""

    reference: str
    tag: str
    subject: str

    def resolve(self, root: Element) -> str:
        """Return the ID of the referenced element. Raises LanguageError if it does not exist."""
        target = find_by_id(root, self.reference)
        for element in descendants(target) if target is not None else ():
            if element.tag == self.tag and element.get("id"):
                return element.get("id", "")
        raise LanguageError(
            self.subject, f"there is no {self.tag} with the id '{self.reference}' to refer to", word=self.reference
        )


class Context(Struct):
    """The information needed to build an object's XML: the surrounding configuration and the IDs already in use."""

    root: Element
    """The `configuration` element in which references are resolved."""
    has_id: Callable[[str], bool]
    """Returns whether the configuration uses an ID, ignoring the object that is being replaced."""
    open_references: list[OpenReference] | None = None
    """Collects forward references during a bulk load. If None, every reference must resolve immediately."""
    given: set[str] = field(default_factory=set)
    """The IDs assigned so far within the new object."""
    numbers: dict[str, int] = field(default_factory=dict)
    """The lowest numeric suffix that may still be free, for each ID prefix."""

    def is_used(self, identifier: str) -> bool:
        """Return whether the configuration or the new object already uses this ID."""
        return identifier in self.given or self.has_id(identifier)

    def free_id(self, wanted: str) -> str:
        """Return `wanted`, with a numeric suffix if that ID is in use."""
        return self.numbered_id(wanted, 0) if self.is_used(wanted) else wanted

    def numbered_id(self, base: str, first: int) -> str:
        """Return the first unused ID of the form `base-N`, where N is at least `first`."""
        number = max(first, self.numbers.get(base, 0))
        while self.is_used(f"{base}-{number}"):
            number += 1
        self.numbers[base] = number
        return f"{base}-{number}"

    @property
    def node_names(self) -> list[str]:
        """The names of all nodes."""
        nodes = [node for section in children(self.root) if section.tag == "nodes" for node in children(section)]
        return [node.get("uname", "") for node in nodes]


def nonempty_attributes(**values: str) -> dict[str, str]:
    """Build a dictionary of XML attributes from keyword arguments, omitting empty values.

    Underscores in names become hyphens, except that a trailing underscore is dropped, as in `class_`.
    """
    return {name.rstrip("_").replace("_", "-"): value for name, value in values.items() if value}


def resolve(reference: str, tag: str, subject: str, context: Context) -> str:
    """Return the ID of the XML element of type `tag` that a reference in crm syntax points to.

    If the reference names an element of another type, such as a resource, the first `tag` element inside it is used.
    """
    asked = OpenReference(reference, tag, subject)
    try:
        return asked.resolve(context.root)
    except LanguageError:
        if context.open_references is None:
            raise
        context.open_references.append(asked)
        return reference


def _base_id(element: Element, owner: str) -> str:
    tag = str(element.tag)
    match tag:
        case "nvpair":
            return f"{owner}-{element.get('name', '')}"
        case "op":
            return f"{owner}-{element.get('name')}-{element.get('interval', '0s')}"
        case "resource_set" | "acl_permission" | "attribute" | "port-mapping" | "storage-mapping":
            return owner
        case "fencing-level":
            return "fencing"
        case "expression" | "date_expression":
            return f"{owner}-expression"
        case _:
            return f"{owner}-{tag}"


def _key(element: Element) -> tuple[str, ...]:
    names: dict[str, tuple[str, ...]] = {
        "nvpair": ("name",),
        "op": ("name", "interval", "role"),
        "recipient": ("value",),
        "fencing-level": ("target", "target-pattern", "target-attribute", "target-value", "index"),
        "acl_permission": ("kind", "xpath", "reference", "object-type", "attribute"),
        "expression": ("attribute", "operation"),
        "date_expression": ("operation",),
        "port-mapping": ("port", "range"),
        "storage-mapping": ("target-dir",),
    }
    return (str(element.tag), *(element.get(name, "") for name in names.get(str(element.tag), ())))


def assign_ids(element: Element, previous: Element | None, owner: str, context: Context) -> None:
    """Assign an ID to each descendant of `element` that needs one.

    `previous` is the earlier version of the element. Its IDs are reused for the corresponding descendants.
    """
    if element.get("id"):
        context.given.add(element.get("id", ""))
    former = [] if previous is None else children(previous)
    pairs: list[tuple[Element, Element | None]] = []
    for child in children(element):
        match_ = next((other for other in former if _key(other) == _key(child)), None) if former else None
        if match_ is None and former and any(MASK in part for part in _key(child)):
            match_ = next((other for other in former if _key(without_secrets(other)) == _key(child)), None)
        if match_ is not None:
            former.remove(match_)
        pairs.append((child, match_))
    for child, match_ in pairs:
        if "id" in child.attrib:
            context.given.add(child.get("id", ""))
        elif "id-ref" not in child.attrib and str(child.tag) not in _WITHOUT_ID:
            kept = match_.get("id", "") if match_ is not None else ""
            child.set("id", kept if kept and not context.is_used(kept) else _generate_id(child, owner, context))
            context.given.add(child.get("id", ""))
        elif str(child.tag) == "operations" and match_ is not None and match_.get("id") and not child.attrib:
            child.set("id", match_.get("id", ""))
        if match_ is not None:
            _keep_defaults(child, match_)
        assign_ids(child, match_, child.get("id") or owner, context)


def _keep_defaults(element: Element, previous: Element) -> None:
    """Copy XML attributes that are explicitly set to their default value from an object's previous version to its new
    one.

    crm syntax does not show these attributes, so editing the object would otherwise remove them.
    """
    if element.tag == "resource_set":
        for name in ("sequential", "require-all"):
            if name not in element.attrib and previous.get(name) == "true":
                element.set(name, "true")
    elif element.tag == "expression" and "type" not in element.attrib and previous.get("type") == "string":
        if element.get("value") == previous.get("value") or MASK in element.get("value", ""):
            element.set("type", "string")
    elif element.tag == "rule" and "id-ref" not in element.attrib:
        operator = previous.get("boolean-op")
        if operator is not None and "boolean-op" not in element.attrib and (operator == "and" or len(element) == 1):
            element.set("boolean-op", operator)
        if element.get("score") == "INFINITY" and not {"score", "score-attribute"} & {*previous.attrib}:
            del element.attrib["score"]


def _generate_id(element: Element, owner: str, context: Context) -> str:
    base = re.sub(r"[^\w.\-]", ".", _base_id(element, owner))
    if re.match(r"\d+$", owner) or not re.match(r"[A-Za-z_]", base):
        base = f"num-{base}"
    if element.tag == "recipient":
        return context.numbered_id(base, 1)
    return context.free_id(base)
