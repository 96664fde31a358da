"""Restore masked secrets when the output of `show` is loaded again.

A mask stands for the secret with the same name in the previous version of the same object. If several secrets fit, they
are restored only if the parts of the object that hold them are unedited. Every other mask is left for the checks to
reject.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence

from cib.access.masking import Place, find_masks, masked_value, without_secrets
from cib.catalogue.object_kinds import DEFAULTS
from cib.tree.elements import Tree
from cib.tree.xml import Element, children, is_comment, make_comment, tag_of, text_of_comment
from ipc.access.secret_masking import MASK, PATTERNS, masked_text, with_secrets_of
from manage.configuration.editing.comments import bare_line, comments_of
from manage.configuration.editing.object_comparison import are_equivalent
from manage.configuration.editing.sections import RESOURCES, configuration_in, object_id, objects_in, objects_of

ObjectKey = tuple[bool, str]
_Location = tuple[str, ...]


def object_key(element: Element) -> ObjectKey:
    """Return the identity of an object across versions. A node and a resource can have the same name."""
    return element.tag == "node", object_id(element)


def unmask(element: Element, previous: Callable[[Element], Element | None]) -> list[str]:
    """Restore the masked secrets in a detached object or defaults section, and return a notice for each.

    `previous` returns the previous version of an object, or None.
    """
    if not find_masks(element):
        return []
    objects = children(element) if element.tag in DEFAULTS else [element, *objects_in(element)]
    return [
        f"{place.name} of {object_id(each)} was masked in the input and keeps its previous value"
        for each in objects
        for place in _unmask_object(Tree(element), each, previous(each))
    ]


def unmask_all(document: Tree, known: Element) -> None:
    """Restore the masked secrets in a document from the `configuration` element `known`."""
    configuration = configuration_in(document.root)
    if not find_masks(configuration):
        return
    previous = {object_key(each): each for each in objects_of(known)}
    for element in objects_of(configuration):
        _unmask_object(document, element, previous.get(object_key(element)))
    _unmask_comments(document, _comments_outside_objects(configuration), _comments_outside_objects(known))


def owner_of(place: Place) -> str:
    """Return the name of the configuration object that contains a place."""
    return object_id(place.owner) or "the configuration"


def masked_comment(text: str, patterns: tuple[str, ...] = PATTERNS) -> str:
    """Return the text of a comment with its secrets masked."""
    return text_of_comment(without_secrets(make_comment(text), patterns)) if patterns else text


def unmasked_comments(texts: Sequence[str], previous: Iterable[str]) -> tuple[str, ...]:
    """Return comments in which each masked line is replaced by the line of `previous` that it was made from."""
    originals: defaultdict[str, list[str]] = defaultdict(list)
    for line in (line for text in previous for line in text.split("\n")):
        originals[_comment_words(masked_comment(line))].append(_comment_words(line))
    comments = [text.split("\n") for text in texts]
    masked: defaultdict[str, list[tuple[list[str], int]]] = defaultdict(list)
    for lines in comments:
        for number, line in enumerate(lines):
            if MASK in line:
                masked[_comment_words(line)].append((lines, number))
    for words, places in masked.items():
        found = originals[words]
        if len(set(found)) == 1:
            found = found[:1] * len(places)
        if len(found) == len(places):
            for (lines, number), original in zip(places, found, strict=True):
                lines[number] = lines[number].replace(words, original)
    return tuple("\n".join(lines) for lines in comments)


def _comment_words(line: str) -> str:
    """Return a comment line without the marks and spaces that differ between crm syntax and XML."""
    return bare_line(line).lstrip("# ")


def _comments_outside_objects(configuration: Element) -> list[Element]:
    owned = {comment for each in objects_of(configuration) for comment in comments_of(each)}
    return [each for each in configuration.iter() if is_comment(each) and each not in owned]


def _unmask_comments(document: Tree, comments: list[Element], previous: list[Element]) -> None:
    texts = [text_of_comment(each) for each in comments]
    if any(MASK in text for text in texts):
        restored = unmasked_comments(texts, map(text_of_comment, previous))
        for comment, text, original in zip(comments, texts, restored, strict=True):
            if original != text:
                document.replace(comment, make_comment(original))


def _unmask_object(document: Tree, element: Element, previous: Element | None) -> list[Place]:
    """Restore the masks of an object, excluding those of its members. Return the restored attributes."""
    if previous is None:
        return []
    _unmask_comments(document, comments_of(element), comments_of(previous))
    masks: defaultdict[_Location, list[Place]] = defaultdict(list)
    for place in find_masks(element):
        if place.attribute and not any(each.tag in RESOURCES for each in _path(place, element)):
            masks[_location(place, element)].append(place)
    if not masks:
        return []
    current = _places_by_location(previous)
    restored: list[Place] = []
    ambiguous: list[tuple[Place, Place]] = []
    for location, places in masks.items():
        undecided: list[Place] = []
        fitting: set[Place] = set()
        for place in places:
            tried = ((each, _real_value(place.value, each)) for each in current[location])
            values = {each: value for each, value in tried if value is not None}
            if len(set(values.values())) > 1:
                undecided.append(place)
                fitting.update(values)
            elif values and (value := values.popitem()[1]) != place.value:
                document.set_attribute(place.element, place.attribute, value)
                restored.append(place)
        if len(undecided) == len(fitting):
            ambiguous += zip(undecided, (each for each in current[location] if each in fitting), strict=True)
    return restored + _restore_if_unedited(document, ambiguous, element, previous)


def _real_value(masked: str, current: Place) -> str | None:
    """Return a masked value with the secrets of `current` filled in, or None if they do not fit."""
    if _is_masked_form(masked, current):
        return current.value
    return None if current.is_prose else with_secrets_of(current.value, masked)


def _is_masked_form(masked: str, current: Place) -> bool:
    # Users can have any value masked as a whole, and the file of an interrupted edit is masked as plain text.
    return masked in (MASK, masked_value(current), masked_text(current.value))


def _restore_if_unedited(
    document: Tree, pairs: list[tuple[Place, Place]], element: Element, previous: Element
) -> list[Place]:
    """Give each masked place the value of its previous place, if that reproduces the parts that hold them exactly."""
    if not all(_is_masked_form(place.value, former) for place, former in pairs):
        return []
    mark = document.mark()
    for place, former in pairs:
        document.set_attribute(place.element, place.attribute, former.value)
    parts = {(_path(place, element)[-1], _path(former, previous)[-1]) for place, former in pairs}
    if all(are_equivalent(part, former, frozenset()) for part, former in parts):
        return [place for place, _ in pairs]
    document.undo_to(mark)
    return []


def _places_by_location(element: Element) -> defaultdict[_Location, list[Place]]:
    found: defaultdict[_Location, list[Place]] = defaultdict(list)
    parts = (each for child in children(element) if child.tag not in RESOURCES for each in child.iter("*"))
    for part in (element, *parts):
        for place in (Place(part, name) for name, _ in part.items()):
            found[_location(place, element)].append(place)
    return found


def _location(place: Place, element: Element) -> _Location:
    """Return the name of a place, followed by the tags of its enclosing elements within the object `element`."""
    return place.name, *map(tag_of, _path(place, element))


def _path(place: Place, element: Element) -> list[Element]:
    """Return the element of a place and its ancestors within the object `element`, innermost first."""
    path = [place.element, *place.element.iterancestors()]
    return path[: path.index(element)]
