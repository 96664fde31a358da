"""Determines the values that a user may not read although an ACL allows reading their elements.

A secret is readable only by a user who may write it. The same applies to the texts that could reveal it: the error
output of its resource, and the parameter digests, with which a weak password could be guessed.
"""

from __future__ import annotations

from collections.abc import Iterator

from cib.access.element_permissions import Mark, Marks, rights_in
from cib.access.masking import SECRETS_MASKED, Place, find_secrets
from cib.document import Document
from cib.tree.xml import Element
from cib.values.attribute_names import DIGESTS_ALL, base_name
from ipc.access.placeholders import MASK
from ipc.access.secret_masking import OUTPUT_PATTERNS

WITHHELD = "The agent's output is shown only to users who may change the resource."
_DIGESTS = ("op-digest", "op-restart-digest", "op-secure-digest")
_WITH_TEXT = "node_state/transient_attributes | node_state/lrm/*/*/lrm_rsc_op[@error-output or @exit-reason != '']"


def protected_values(document: Document, marks: Marks) -> dict[Place, str]:
    """Return the text to show in each place whose real value the user with these permissions must not see."""
    configuration, status = document.section("configuration"), document.section("status")
    writes_all = rights_in(marks, document.root).write and not any(Mark.DENY in each for each in marks.values())
    if configuration is None or writes_all:
        return {}
    found = _unwritable_secrets(configuration, marks)
    if status is None:
        return found
    if found:
        found |= dict.fromkeys(find_digests(status, _users_of(found, configuration)), MASK)
        found[Place(status, SECRETS_MASKED)] = "true"
    primitives = {each.get("id", ""): each for each in configuration.iter("primitive")}
    for element in status.xpath(_WITH_TEXT):
        if element.tag != "lrm_rsc_op":
            found |= _unwritable_secrets(element, marks)
        elif not rights_in(marks, primitives.get(_resource_of(element), configuration)).write:
            found |= find_secrets(element, OUTPUT_PATTERNS)
            if element.get("error-output"):
                found[Place(element, "error-output")] = WITHHELD
    return found


def _unwritable_secrets(top: Element, marks: Marks) -> dict[Place, str]:
    found = find_secrets(top).items()
    return {place: text for place, text in found if text != place.value and not rights_in(marks, place.element).write}


def _users_of(secrets: dict[Place, str], configuration: Element) -> set[str] | None:
    """Return the primitives whose parameters include one of the secrets, or None if any resource may inherit one."""
    shared = set(configuration.xpath(".//@id-ref"))
    names = set()
    for place in secrets:
        around = [place.element, *place.element.iterancestors()]
        if place.is_prose or not any(each.tag in ("resources", "op_defaults") for each in around):
            continue
        owner = place.owner
        if owner.tag != "primitive" or any(each.get("id") in shared for each in around):
            return None
        names.add(owner.get("id", ""))
    return names


def find_digests(top: Element, resources: set[str] | None = None) -> Iterator[Place]:
    """Yield the parameter digests in a subtree. `resources` defaults to all resources."""
    if resources is not None and not resources:
        return
    yield from (Place(each, "value") for each in top.iter("nvpair") if each.get("name") == DIGESTS_ALL)
    for entry in top.iter("lrm_rsc_op"):
        if resources is None or _resource_of(entry) in resources:
            yield from (Place(entry, name) for name in _DIGESTS if entry.get(name))


def _resource_of(entry: Element) -> str:
    return base_name(next(entry.iterancestors()).get("id", ""))
