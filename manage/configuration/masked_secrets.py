"""Restore masked secrets when the output of `show` is loaded again, so that the mask is not stored."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from cib.access.masking import Place, find_masks, find_secrets, without_secrets
from cib.catalogue.object_kinds import DEFAULTS
from cib.tree.elements import Tree
from cib.tree.xml import Element, children, find_by_id, is_comment, make_comment, parent_of, tag_of, text_of_comment
from ipc.access.secret_masking import MASK, PATTERNS, masked_text
from manage.configuration.sections import RESOURCES, configuration_in, is_object, object_id, objects_of


def unmask(element: Element, *known: Element) -> list[str]:
    """Replace the masked secrets of an object with their real values, and return a notice for each.

    The real values are looked up in the documents in `known`, in order. The commit check reports remaining masks.
    """
    notices = [
        f"{place.name} of {object_id(element)} was masked in the input and keeps its previous value"
        for place in own_masks(element)
        if any(_restore(Tree(element), place, element, _previous(root, element)) for root in known)
    ]
    _unmask_xml_comments(Tree(element), element, (_previous(root, element) for root in known))
    return notices


def unmask_xml(element: Element, *known: Element) -> list[str]:
    """Like `unmask`, for raw XML, which can also contain members or several sets of defaults."""
    parts = children(element) if element.tag in DEFAULTS else [element, *element.iterdescendants(*RESOURCES)]
    return [notice for part in parts for notice in unmask(part, *known)]


def unmask_all(document: Tree, known: Element) -> list[tuple[str, str]]:
    """Replace all masked secrets in a document with their real values from the configuration `known`.

    Return (object ID, parameter name) for each secret that could not be restored.
    """
    configuration = configuration_in(document.root)
    if not find_masks(configuration):
        return []
    _unmask_xml_comments(document, configuration, [known])
    previous = {(each.tag, object_id(each)): each for each in objects_of(known)}
    return [
        (object_id(element), place.name)
        for element in objects_of(configuration)
        for place in own_masks(element)
        if not _restore(document, place, element, previous.get((element.tag, object_id(element))))
        and not place.is_prose
    ]


def own_masks(element: Element) -> list[Place]:
    """Return an object's masked attributes, excluding those of its members.

    The nvpairs come last, because the other attributes determine which previous nvpair they correspond to.
    """
    masks = [place for place in find_masks(element) if place.attribute and _resource(place.element, element) is element]
    return sorted(masks, key=lambda place: place.element.tag == "nvpair")


def owner_of(place: Place) -> str:
    """Return the name of the configuration object that contains a place."""
    around = [each for each in (place.element, *place.element.iterancestors()) if not is_comment(each)]
    return next((object_id(each) for each in around if is_object(each)), "the configuration")


def masked_comment(text: str, patterns: tuple[str, ...] = PATTERNS) -> str:
    """Return the text of a comment with its secrets masked."""
    return text_of_comment(without_secrets(make_comment(text), patterns)) if patterns else text


def unmasked_comments(texts: Sequence[str], previous: Iterable[str]) -> tuple[str, ...]:
    """Return comments in which each masked one is replaced by the previous comment that it was made from."""
    if not any(MASK in text for text in texts):
        return tuple(texts)
    originals: dict[str, list[str]] = {}
    for text in previous:
        if MASK not in text:
            originals.setdefault(masked_comment(text), []).append(text)
    return tuple(originals[text].pop(0) if MASK in text and originals.get(text) else text for text in texts)


def _unmask_xml_comments(document: Tree, top: Element, known: Iterable[Element | None]) -> None:
    comments = [each for each in top.iter() if is_comment(each) and MASK in text_of_comment(each)]
    previous = (each for root in known if root is not None for each in root.iter() if is_comment(each))
    texts = unmasked_comments(list(map(text_of_comment, comments)), map(text_of_comment, previous))
    for comment, text in zip(comments, texts, strict=True):
        if MASK not in text:
            document.replace(comment, make_comment(text))


def _resource(part: Element, element: Element) -> Element:
    return part if part.tag in RESOURCES else next(part.iterancestors(*RESOURCES), element)


def _previous(root: Element, element: Element) -> Element | None:
    identifier = element.get("id")
    return next(root.iter(tag_of(element)), None) if identifier is None else find_by_id(root, identifier)


def _restore(document: Tree, place: Place, element: Element, previous: Element | None) -> bool:
    """Restore the real value of a masked attribute from the previous version of its object.

    Return False if the previous value is missing or ambiguous.
    """
    if previous is None:
        return False
    now = place.value
    # A saved interrupted edit masks only the password. The text around it may have changed.
    masks = find_secrets(previous)
    found = [
        each
        for each in _counterparts(place, element, previous)
        if each.value != now and now in (MASK, masks.get(each), masked_text(each.value))
    ]
    if place.element.tag == "recipient":
        found = _by_position(place, element, found)
    # An object can have several passwords with one name, such as one for each node or recipient.
    for identity in (_conditions, _id):
        if len({each.value for each in found}) > 1:
            found = [each for each in found if identity(each.element) == identity(place.element)]
    if found:
        document.set_attribute(place.element, place.attribute, found[0].value)
    return bool(found)


def _counterparts(place: Place, element: Element, other: Element) -> list[Place]:
    """Return the places in the object `other` that have the same name and location as a place in `element`."""
    similar = other.iter(tag_of(place.element))
    places = (Place(each, place.attribute) for each in similar if place.attribute in each.attrib)
    return [each for each in places if _location(each, other) == _location(place, element)]


def _by_position(place: Place, element: Element, found: list[Place]) -> list[Place]:
    """Choose among the previous recipients that look alike when masked, such as two webhooks on one server.

    crm syntax does not show their IDs. If one of them was deleted or added, the choice is unknown.
    """
    present = [each.value for each in _counterparts(place, element, element)]
    missing = [each for each in found if each.value not in present]
    return missing[:1] if len(missing) == present.count(place.value) else found if len(found) == 1 else []


def _location(place: Place, element: Element) -> list[str]:
    """Return the name of a place, followed by the tags of its enclosing elements within the object `element`."""
    found: list[str] = [place.name]
    part: Element | None = place.element
    while part is not None and part is not element:
        found.append(tag_of(part))
        part = parent_of(part)
    return found


def _conditions(part: Element) -> object:
    """Return the context that determines when an nvpair applies: its alert recipient, operation, score and rules."""
    if part.tag != "nvpair":
        return None
    attribute_set = next(part.iterancestors())
    around = (*part.iterancestors("recipient", "op"), attribute_set, *attribute_set.iter("expression"))
    return [[each.get(name) for name in ("name", "attribute", "operation", "value", "score")] for each in around]


def _id(part: Element) -> object:
    return part.get("id")
