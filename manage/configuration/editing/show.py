"""Select and format objects for `crm configure show`."""

from __future__ import annotations

from collections.abc import Callable
from fnmatch import fnmatchcase
from functools import partial

from cib.access.masking import find_secrets, without_secrets
from cib.editing.replication_records import is_record_set
from cib.tree.elements import Tree
from cib.tree.xml import (
    Element,
    children,
    clone,
    descendants,
    new_element,
    parent_of,
    tag_of,
    to_line,
    to_text,
    without_status,
)
from cib.typed_views.claims import SAVED_SET
from ipc.access.secret_masking import PATTERNS
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.editing.comments import comment_lines, comment_lines_above, split_comments
from manage.configuration.editing.masked_secrets import masked_comment
from manage.configuration.editing.object_sort_order import as_shown
from manage.configuration.editing.resource_references import refers_to
from manage.configuration.editing.sections import (
    REQUIRED_SECTIONS,
    configuration_in,
    kind_of,
    object_id,
    objects_of,
    outermost,
    section_for,
)
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import RawXml
from manage.configuration.language.quoting_and_highlighting import PLAIN, Style, Writer
from manage.configuration.language.xml_conversion import read, write
from manage.configuration.language.xml_reading import NotExpressible

Formatter = Callable[[list[Element]], str]


def select(copy: WorkingCopy, terms: list[str]) -> list[Element]:
    """Return the objects that match the terms, in display order. Without terms, return all objects.

    A term is an ID or a shell pattern for IDs, `changed`, `type:T`, `tag:T` or `related:R`. Terms are combined with
    `or` (the default) or `and`. Raises LanguageError if an ID or pattern matches nothing. The property sets with the
    cluster's claims and replication records are not configuration, so only their exact IDs select them.
    """
    wanted = [term for term in terms if not term.startswith("obscure:")]
    chosen = [] if wanted else copy.objects()
    narrowing = False
    for term in wanted:
        if term in ("and", "or"):
            narrowing = term == "and"
            continue
        found = _term(copy, term)
        chosen = [e for e in chosen if e in found] if narrowing else chosen + [e for e in found if e not in chosen]
        narrowing = False
    return as_shown([each for each in chosen if not _is_cluster_state(each) or each.get("id") in wanted])


def _is_cluster_state(element: Element) -> bool:
    return is_record_set(element) or element.get("id") == SAVED_SET


def in_document_order(copy: WorkingCopy, chosen: list[Element]) -> list[Element]:
    """Return the chosen objects in document order."""
    wanted = frozenset(chosen)
    return [element for element in copy.objects() if element in wanted]


def _term(copy: WorkingCopy, term: str) -> list[Element]:
    if term == "changed":
        return changed_objects(copy)
    name, colon, rest = term.partition(":")
    if colon and name == "type":
        return [e for e in copy.objects() if kind_of(e) == rest]
    if colon and name == "tag":
        tag = next((e for e in copy.objects() if e.tag == "tag" and e.get("id") == rest), None)
        if tag is None:
            raise LanguageError("", f"there is no tag '{rest}'{did_you_mean(rest, copy.names('tag'))}")
        members = {child.get("id") for child in children(tag)}
        return [e for e in copy.objects() if object_id(e) in members and e.tag != "node"]
    if colon and name == "related":
        return [e for e in copy.objects() if object_id(e) == rest or refers_to(e, rest)]
    found = copy.find_all(term) or [e for e in copy.objects() if fnmatchcase(object_id(e), term)]
    if not found:
        raise LanguageError("", f"there is no object '{term}'{did_you_mean(term, copy.names())}")
    return found


def changed_objects(copy: WorkingCopy) -> list[Element]:
    """Return the objects that were added or modified in the working copy."""
    before = {(tag_of(e), e.get("id", "")): to_line(e) for e in objects_of(configuration_in(copy.base))}
    return [e for e in copy.objects() if before.get((tag_of(e), e.get("id", ""))) != to_line(e)]


def referenced_ids(root: Element) -> frozenset[str]:
    """Return all IDs that are the target of an id-ref."""
    return frozenset(e.get("id-ref", "") for e in descendants(root) if "id-ref" in e.attrib)


def without_empty_sets(element: Element) -> Element:
    """Return an object for display. A node is copied without the sets that deleted attributes have left empty."""
    if element.tag != "node" or comment_lines_above(element):
        return element
    copy = clone(element)
    for each in children(copy):
        if not len(each) and "id-ref" not in each.attrib:
            copy.remove(each)
    return copy


def text_of(
    copy: WorkingCopy, elements: list[Element], style: Style = PLAIN, obscure: tuple[str, ...] = PATTERNS
) -> str:
    """Return the objects in crm syntax, each followed by a newline."""
    return formatter_for(copy, style, obscure)(elements)


def formatter_for(copy: WorkingCopy, style: Style = PLAIN, obscure: tuple[str, ...] = PATTERNS) -> Formatter:
    """Return a function like `text_of` that reads the whole configuration once, instead of at each call."""
    return partial(_format, Writer(style, referenced_ids(copy.root), (), tuple(copy.node_names())), obscure)


def _format(writer: Writer, obscure: tuple[str, ...], elements: list[Element]) -> str:
    out: list[str] = []
    for element in elements:
        try:
            thing = read(element)
            if find_secrets(element, obscure):
                masked = without_secrets(element, obscure)
                in_its_section(masked, element)
                thing = read(masked)
            comments = comment_lines(element)
        except NotExpressible:
            comments = comment_lines_above(element)
            thing = RawXml(to_text(in_its_section(split_comments(without_secrets(element, obscure)), element)))
        out += (*(masked_comment(line, obscure) for line in comments), write(thing, writer))
    return "".join(f"{line}\n" for line in out)


def in_its_section(made: Element, model: Element) -> Element:
    """Wrap a new element, `made`, in the same defaults section as the existing element `model`.

    This applies if `model` is an attribute set in `rsc_defaults` or `op_defaults`, because only the section shows what
    the set configures. Otherwise `made` is returned unchanged.
    """
    section = parent_of(model)
    if model.tag != "meta_attributes" or section is None:
        return made
    around = new_element(tag_of(section))
    around.append(made)
    return around


def xml_of(copy: WorkingCopy, elements: list[Element], obscure: tuple[str, ...] = ()) -> str:
    """Return the XML of a complete CIB that contains only the given objects and their parents.

    Values whose names match a pattern in `obscure` are masked. Pass no patterns if the XML will be loaded again.
    """
    cib = without_status(copy.cib)
    root = configuration_in(cib)
    keep = set(map(to_line, set(map(outermost, elements))))
    for section in children(root):
        if section.tag == "fencing-topology":
            if to_line(section) not in keep:
                root.remove(section)
            continue
        for element in children(section):
            if to_line(element) not in keep:
                section.remove(element)
    for name in REQUIRED_SECTIONS:
        section_for(Tree(cib), "", name)
    for section in children(root):
        if not children(section) and section.tag not in REQUIRED_SECTIONS:
            root.remove(section)
    return to_text(without_secrets(cib, obscure) if obscure else cib, declaration=True)
