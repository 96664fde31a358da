"""Restore masked secrets when the output of `show` is loaded again, so that the mask is not stored."""

from __future__ import annotations

from cib.tree.elements import Tree
from cib.tree.xml import Element, find_by_id, parent_of, tag_of
from manage.configuration.sections import RESOURCES, configuration_in, object_id, objects_of
from manage.language.secret_values import MASK, is_masked, masked_text


def unmask(element: Element, *known: Element) -> list[str]:
    """Replace the masked secrets of an object with their real values, and return a notice for each.

    The real values are looked up in the documents in `known`, in order.
    """
    notices = []
    identifier = element.get("id", "")
    for pair in _masked_pairs(element):
        subject = f"{pair.get('name')} of {identifier}"
        if any(_restore(Tree(element), pair, element, find_by_id(root, identifier)) for root in known):
            notices.append(f"{subject} was masked in the input and keeps its previous value")
        else:
            notices.append(
                f"{subject} is set to {MASK}, the placeholder that 'show' prints for secrets: "
                "replace it with the real value"
            )
    return notices


def unmask_all(document: Tree, known: Element) -> list[tuple[str, str]]:
    """Replace all masked secrets in a document with their real values from the configuration `known`.

    Return (object ID, parameter name) for each secret that could not be restored.
    """
    configuration = configuration_in(document.root)
    if not any(map(_has_mask, configuration.iter("nvpair"))):
        return []
    previous = {(each.tag, object_id(each)): each for each in objects_of(known)}
    return [
        (object_id(element), pair.get("name", ""))
        for element in objects_of(configuration)
        for pair in _masked_pairs(element)
        if not _restore(document, pair, element, previous.get((element.tag, object_id(element))))
    ]


def _has_mask(pair: Element) -> bool:
    value = pair.get("value", "")
    return value == MASK or (MASK in value and is_masked("", value))


def _masked_pairs(element: Element) -> list[Element]:
    """Return an object's masked nvpairs, excluding those of its members."""
    masked = filter(_has_mask, element.iter("nvpair"))
    return [pair for pair in masked if next(pair.iterancestors(*RESOURCES), element) is element]


def _restore(document: Tree, pair: Element, element: Element, previous: Element | None) -> bool:
    """Restore the real value of a masked nvpair from the previous version of its object.

    Return False if the previous value is missing or ambiguous.
    """
    if previous is None:
        return False
    now, place = pair.get("value", ""), _place(pair, element)
    found = [each for each in previous.iter("nvpair") if _place(each, previous) == place]
    # An object can have several passwords with one name, such as one for each node or recipient.
    for identity in (_conditions, _pair_id):
        if len({each.get("value") for each in found}) > 1:
            found = [each for each in found if identity(each) == identity(pair)]
    before = found[0].get("value") if found else None
    # A saved interrupted edit masks only the password. The text around it may have changed.
    if before is None or before == now or (now != MASK and masked_text(before) != now):
        return False
    document.set_attribute(pair, "value", before)
    return True


def _place(pair: Element, element: Element) -> list[str]:
    """Return the location of an nvpair within the object `element`: its name, then the tags of its enclosing
    elements.
    """
    found, parent = [pair.get("name", "")], parent_of(pair)
    while parent is not None and parent is not element:
        found.append(tag_of(parent))
        parent = parent_of(parent)
    return found


def _conditions(pair: Element) -> object:
    """Return the context that determines when an nvpair applies: its alert recipient, operation, score and rules."""
    attribute_set = next(pair.iterancestors())
    around = (*pair.iterancestors("recipient", "op"), attribute_set, *attribute_set.iter("expression"))
    return [[each.get(name) for name in ("name", "attribute", "operation", "value", "score")] for each in around]


def _pair_id(pair: Element) -> object:
    return pair.get("id")
