"""Apply many objects to a working copy at once, for the `load`, `edit` and `filter` commands."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from cib.tree.elements import Tree
from cib.tree.xml import Element, children, clone, descendants, ids_in, parent_of, parse_xml, tag_of, to_line, to_text
from ipc.access.secret_masking import MASK
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.comments import (
    add_comments,
    comment_lines,
    comment_lines_above,
    copy_inner_comments,
    set_comments,
)
from manage.configuration.editing.delete_objects import remove_object
from manage.configuration.editing.group_members import free_members
from manage.configuration.editing.legacy_options import upgrade_legacy_options
from manage.configuration.editing.masked_secrets import object_key, unmasked_comments
from manage.configuration.editing.object_sort_order import arrange, as_shown, key_of, keys_of
from manage.configuration.editing.properties import configured_properties
from manage.configuration.editing.property_synonyms import assigned_properties, update_synonyms
from manage.configuration.editing.sections import CONTAINERS, object_id, objects_in
from manage.configuration.editing.working_copy import Loading, WorkingCopy, name_of
from manage.configuration.language.parsed_objects import (
    Bundle,
    ConfigurationObject,
    Container,
    Monitor,
    Node,
    Properties,
    RawXml,
)
from manage.configuration.language.xml_conversion import read, write
from manage.configuration.language.xml_reading import NotExpressible


def load_objects(
    copy: WorkingCopy, things: list[ConfigurationObject], method: str, remarks: Sequence[tuple[str, ...]] = ()
) -> None:
    """Load parsed configuration objects into a working copy atomically. Raises LanguageError.

    With the method `replace`, everything except the nodes is replaced. With `update`, objects are added or updated by
    name. `push` works like `update`, and also removes the objects that are not in the input. `remarks` holds each
    object's comments.

    New objects are added in input order. Existing objects are reordered only by `replace`, and not if the input is
    sorted like the output of `show`, because that order was not chosen by the user.
    """
    with copy.atomic(), copy.updating_references(may_add=method == "update"):
        order = keys_of(copy.root)
        former = {}
        if method == "replace":
            former = {object_id(element): clone(element) for element in copy.objects()}
            copy.empty_sections()
        if method == "push":
            _remove_others(copy, things)
        with _loading(copy, former):
            elements = _put_each(copy, things, remarks)
        copy.drop_empty_topology()
        if method == "replace" and as_shown(elements) != elements:
            order = []
        arrange(copy.document, [*order, *map(key_of, elements)])
        if method != "replace":
            copy.notices += update_synonyms(copy.document, assigned_properties(things))
        copy.notices += upgrade_legacy_options(copy.document)


def define_objects(
    copy: WorkingCopy, things: list[ConfigurationObject], remarks: Sequence[tuple[str, ...]], former: dict[str, Element]
) -> None:
    """Add parsed configuration objects to an empty working copy. Raises LanguageError.

    `former` holds the previous versions of the objects, so that nested elements keep their IDs. Masked secrets are not
    replaced by their real values.
    """
    with copy.updating_references(may_add=False), _loading(copy, former, unmasks=False):
        arrange(copy.document, map(key_of, _put_each(copy, things, remarks)))
    copy.notices += upgrade_legacy_options(copy.document)


def replace_objects(
    copy: WorkingCopy,
    chosen: list[Element],
    things: list[ConfigurationObject],
    remarks: Sequence[tuple[str, ...]] = (),
) -> None:
    """Atomically replace the objects in `chosen` with their edited versions in `things`. Raises LanguageError.

    An object that has no edited version is deleted. Members of groups and clones are detached first, so that the edit
    can move them between parents.
    """
    with copy.atomic(), copy.updating_references(), _updating_synonyms(copy):
        order = keys_of(copy.root)
        former = {object_id(element): clone(element) for element in chosen}
        wanted = {name_of(thing) for thing in things}
        staying = [each for each in chosen if not wanted.isdisjoint((object_id(each), each.get("id", "")))]
        for element in staying:
            if element.tag in CONTAINERS:
                free_members(copy.document, element)
        for element in chosen:
            if element not in staying and parent_of(element) is not None:  # It may already be removed.
                remove_object(copy, element, force=True)  # The commit asks about running resources.
        with _loading(copy, former, exactly=True):
            _put_each(copy, things, remarks)
        arrange(copy.document, order)


def update_from_xml(copy: WorkingCopy, source: Element, shown: list[Element]) -> None:
    """Atomically copy the objects of the `configuration` element `source` into a working copy. Raises LanguageError.

    Existing objects with the same ID are replaced. `shown` lists the objects that the user was given to edit. Any of
    them that is missing from `source` is deleted.
    """
    with copy.atomic(), copy.updating_references(), _updating_synonyms(copy):
        there = {_key(element) for element in descendants(source)}
        objects = frozenset(copy.objects())
        for element in [part for whole in shown for part in (whole, *descendants(whole)) if part in objects]:
            if _key(element) not in there and parent_of(element) is not None:
                remove_object(copy, element, force=False)
        with _loading(copy, {}):
            for section in children(source):
                is_one = section.tag in ("fencing-topology", "rsc_defaults", "op_defaults")
                for element in (section,) if is_one else children(section):
                    copy.put_raw(RawXml(to_line(element)), update=True)


@contextmanager
def _updating_synonyms(copy: WorkingCopy) -> Iterator[None]:
    """After the enclosed block, copy the properties that it changed to their other names."""
    before = configured_properties(copy.root)
    yield
    changed = {name: value for name, value in configured_properties(copy.root).items() if before.get(name) != value}
    copy.notices += update_synonyms(copy.document, changed)


@contextmanager
def _loading(
    copy: WorkingCopy, former: dict[str, Element], exactly: bool = False, unmasks: bool = True
) -> Iterator[None]:
    copy.loading = Loading(former, exactly, unmasks)
    try:
        yield
    finally:
        copy.loading = None


def _remove_others(copy: WorkingCopy, things: list[ConfigurationObject]) -> None:
    kept = {name_of(thing) for thing in things}
    for element in [e for e in copy.objects() if e.tag != "node" and object_id(e) not in kept]:
        if parent_of(element) is not None:  # It may already be removed.
            remove_object(copy, element, force=True)


def _put_each(
    copy: WorkingCopy, things: list[ConfigurationObject], remarks: Sequence[tuple[str, ...]]
) -> list[Element]:
    """Add parsed objects to a working copy, and return their XML elements in input order.

    Members are added before the group or clone that contains them.
    """
    assert copy.loading is not None
    loading = copy.loading
    owners: list[ConfigurationObject] = []
    elements: dict[int, Element] = {}
    names: set[str] = set()
    nested = _members_in_raw_xml(things)
    for place, thing in sorted(enumerate(things), key=lambda item: _dependency_rank(item[1])):
        try:
            _reject_duplicate(thing, names)
            _reject_differing_copy(thing, nested)
            elements[place] = copy.put(thing, update=True)
        except LanguageError as error:
            error.about = thing
            raise
        comments = _unmasked_remarks(copy, elements[place], remarks[place] if remarks else ())
        _put_comments(copy.document, elements[place], thing, comments, loading)
        owners += [thing] * (len(loading.open_references) - len(owners))
    _resolve_references(copy, loading, owners)
    return [elements[place] for place in sorted(elements)]


def _unmasked_remarks(copy: WorkingCopy, element: Element, remarks: tuple[str, ...]) -> tuple[str, ...]:
    if not any(MASK in line for line in remarks):
        return remarks
    for version in (element, copy.previous_version(element), copy.base_objects.get(object_key(element))):
        remarks = remarks if version is None else unmasked_comments(remarks, comment_lines(version))
    return remarks


def _put_comments(
    document: Tree, element: Element, thing: ConfigurationObject, remarks: tuple[str, ...], loading: Loading
) -> None:
    if isinstance(thing, RawXml):
        if remarks:
            set_comments(document, element, (*remarks, *comment_lines(element)[len(comment_lines_above(element)) :]))
        return
    if isinstance(thing, Monitor) or (isinstance(thing, (Properties, Node)) and not loading.exactly):
        add_comments(document, element, remarks)
        return
    if loading.exactly and isinstance(thing, (Container, Bundle)) and name_of(thing) in loading.former:
        copy_inner_comments(document, loading.former[name_of(thing)], element)
    if remarks or loading.exactly:
        set_comments(document, element, remarks)


def _resolve_references(copy: WorkingCopy, loading: Loading, owners: list[ConfigurationObject]) -> None:
    """Resolve forward references once the whole text is loaded. Raises LanguageError.

    `owners` holds the object that contains each reference.
    """
    ids = ids_in(copy.root) if loading.open_references else set()
    meant: dict[str, str] = {}
    for asked, owner in zip(loading.open_references, owners, strict=True):
        if asked.reference in ids or asked.reference in meant:
            continue  # Accept any element type, because the text may reproduce an existing CIB.
        try:
            meant[asked.reference] = asked.resolve(copy.root)
        except LanguageError as error:
            error.about = owner
            raise
    for element in descendants(copy.root) if meant else ():
        if element.get("id-ref") in meant:
            copy.document.set_attribute(element, "id-ref", meant[element.get("id-ref", "")])


def _reject_duplicate(thing: ConfigurationObject, names: set[str]) -> None:
    """Reject a second object with the same ID, which would silently overwrite the first."""
    if isinstance(thing, (Properties, Node, Monitor, RawXml)):
        return
    if thing.id in names:
        raise LanguageError("", f"'{thing.id}' is defined twice in the input")
    names.add(thing.id)


def _members_in_raw_xml(things: list[ConfigurationObject]) -> dict[str, Element]:
    """Return the resources inside the groups, clones and bundles that are given as XML, by ID."""
    elements = (parse_xml(each.text) for each in things if isinstance(each, RawXml))
    return {object_id(member): member for each in elements for member in objects_in(each)}


def _reject_differing_copy(thing: ConfigurationObject, nested: dict[str, Element]) -> None:
    """Reject a resource that differs from its copy in its parent's XML. An edit of one of them would be lost."""
    if isinstance(thing, (Properties, Node, Monitor)) or (member := nested.get(thing.id)) is None:
        return
    if isinstance(thing, RawXml):
        is_same = to_text(member) == to_text(parse_xml(thing.text))
    else:
        try:
            is_same = write(read(member)) == write(thing)
        except NotExpressible:
            is_same = False
    if not is_same:
        text = f"'{thing.id}' differs from its copy in the XML of its parent: make the same change in both"
        raise LanguageError("", text)


def _dependency_rank(thing: ConfigurationObject) -> int:
    if isinstance(thing, Container):
        return 2 if thing.keyword == "group" else 3
    if isinstance(thing, Node):
        return 0
    return 4 if isinstance(thing, Monitor) else 1 if not isinstance(thing, Bundle) else 3


def _key(element: Element) -> str:
    return element.get("id") or tag_of(element)
