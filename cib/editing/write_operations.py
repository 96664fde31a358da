"""The operations that modify a CIB. Versioning and validation are handled by `cib.operations`.

Source: Pacemaker's CIB operations create, modify, replace, delete, erase, bump and patch.
"""

from __future__ import annotations

import copy
from collections.abc import Iterable

from cib.document import Document
from cib.editing.merge import merge
from cib.editing.request_targets import create_section, detached, input_of, matches, section_of, target_in
from cib.errors import ExistsError, InvalidRequestError, NotFoundError, OldDataError, PatchError, SchemaError
from cib.patches.apply import apply_changes, apply_patch
from cib.patches.diff import compare
from cib.patches.legacy_v1_format import is_format1
from cib.patches.patch import Patch
from cib.patches.user_supplied import apply_input
from cib.requests import Request
from cib.tree.xml import Element, described, elements, name_of, parse_input, shell_of
from cib.upgrade.upgrade_steps import upgrade as upgraded
from cib.values.section_names import SECTIONS
from cib.values.validation_reports import Report
from cib.values.version import CibVersion

_EMPTY_CONTENT = b"<cib><configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"


def modify(document: Document, request: Request) -> None:
    """Merge the request's XML into the matching element. Raise `NotFoundError` if there is none."""
    if request.xpath:
        _modify_matches(document, request)
        return
    element = input_of(request)
    section = document.section(request.section)
    if section is None:
        # Treat a missing optional section as empty. It is removed again if the change is rejected.
        section = create_section(document, request.section)
    if section is None:
        section = section_of(document, request)
    target = target_in(document, section, element)
    if target is not None:
        merge(document, target, element, score_update=request.score_update)
    elif request.allow_create:
        document.insert(section, detached(element))
    else:
        raise NotFoundError(f"cannot modify {described(element)}: it is not in {_place(request)}")


def _modify_matches(document: Document, request: Request) -> None:
    element = parse_input(request.xml, "modify")
    done = 0
    for match in matches(document, request):
        target = target_in(document, match, element)
        if target is not None:
            merge(document, target, copy.deepcopy(element), score_update=request.score_update)
            done += 1
            if not request.multiple:
                return
    if not done:
        raise NotFoundError(f"{described(element)} was not found in the elements that match the XPath {request.xpath}")


def create(document: Document, request: Request) -> None:
    """Append the request's XML to its section. Raise `ExistsError` if the element already exists.

    If the XML is the section element itself, its children are appended.
    """
    element = input_of(request)
    if request.xpath:
        raise InvalidRequestError("the create operation requires a section and does not accept an XPath")
    if element.tag == "cib" or request.section in ("cib", "all"):
        modify(document, request)
        return
    section = document.section(request.section)
    if section is None:
        raise InvalidRequestError(f"cannot create the element: there is no section '{request.section}'")
    wanted = list(elements(element)) if name_of(element) == request.section else [element]
    for new in wanted:
        identity = new.get("id")
        there = (
            document.child(section, name_of(new), identity)
            if identity is not None
            else document.first_child(section, name_of(new))
        )
        if there is not None:
            raise ExistsError(f"{described(new)} is already in {_place(request)}")
        detached(new)
        new.attrib.pop("replace", None)
        document.insert(section, new)


def replace(document: Document, request: Request, *, keep_status: bool = False) -> bool:
    """Replace the matching element with the request's XML.

    Return True if the CIB version must be incremented even when the new content equals the old.
    """
    element = input_of(request)
    if request.xpath:
        found = matches(document, request)
        if not found:
            raise NotFoundError(f"{request.xpath} matches nothing")
        if found[0] is not document.root:
            if not compare(found[0], element):
                return True
            parent = found[0].getparent()
            assert parent is not None
            document.remove(found[0])
            document.insert(parent, element)
            return False
        if element.tag != "cib":
            raise InvalidRequestError(f"{described(element)} cannot replace the whole document")
    if element.tag == "cib":
        _replace_all(document, element, keep_status=keep_status)
        return True
    start = document.root if name_of(element) == request.section else section_of(document, request)
    target = _descendant(start, element)
    if target is None:
        raise NotFoundError(f"cannot replace {described(element)}: it is not in {_place(request)}")
    if not compare(target, element):
        return True
    parent = target.getparent()
    assert parent is not None
    position = document.position(target)
    document.remove(target)
    document.insert(parent, element, position)
    return False


def _replace_all(document: Document, element: Element, *, keep_status: bool) -> None:
    offered, current = CibVersion.of({str(k): str(v) for k, v in element.attrib.items()}), document.version
    if offered < current:
        raise OldDataError(f"the input has version {offered}, which is older than the current version {current}")
    present, offered_status = document.root.find("status"), element.find("status")
    if keep_status and present is not None:
        if offered_status is not None:
            element.remove(offered_status)
        element.append(shell_of(present))
        _transform_keeping_status(document, element, present)
        return
    transform_into(document, element)


def _transform_keeping_status(document: Document, wanted: Element, present: Element) -> None:
    """Make the document equal to `wanted`, but skip the status section, which can be much larger than the rest."""
    apply_changes(document, compare(document.root, wanted, unchanged=present))
    if document.to_bytes_without_status() != Document(wanted).to_bytes_without_status():
        raise PatchError(_UNREACHED)


_UNREACHED = "cannot compute a patch that produces the new document"


def transform_into(document: Document, wanted: Element) -> None:
    """Make the document equal to `wanted` by changing only the elements that differ.

    This keeps the resulting CIB patch small.
    """
    apply_changes(document, compare(document.root, wanted))
    if document.digest() != Document(wanted).digest():
        raise PatchError(_UNREACHED)


def _descendant(start: Element, wanted: Element) -> Element | None:
    for element in start.iterdescendants(name_of(wanted)):
        if wanted.get("id") is None or element.get("id") == wanted.get("id"):
            return element
    return None


def delete(document: Document, request: Request) -> None:
    """Remove the elements that the request's XML or XPath matches. It is not an error if nothing matches."""
    if request.xpath:
        _delete_matches(document, request)
        return
    element = input_of(request)
    if request.section in SECTIONS and document.section(request.section) is None:
        return
    section = section_of(document, request)
    wanted = list(elements(element)) if name_of(element) == request.section else [element]
    for search in wanted:
        victim = _matching(document, section, search)
        if victim is not None:
            document.remove(victim)


def _matching(document: Document, section: Element, search: Element) -> Element | None:
    identity = search.get("id")
    if identity is not None and len(search.attrib) == 1:
        direct = document.child(section, name_of(search), identity)
        if direct is not None:
            return direct
    for element in section.iterdescendants(name_of(search)):
        if all((element.get(name) or "").lower() == value.lower() for name, value in _pairs(search)):
            return element
    return None


def _pairs(element: Element) -> list[tuple[str, str]]:
    return [(str(name), str(value)) for name, value in element.attrib.items()]


def _delete_matches(document: Document, request: Request) -> None:
    found = matches(document, request)
    if any(match is document.root for match in found):
        raise InvalidRequestError("the whole document cannot be deleted. Use the erase operation to empty it")
    for match in reversed(found if request.multiple else found[:1]):
        if document.contains(match):
            document.remove(match)


def erase(document: Document) -> None:
    """Empty the document and increment `admin_epoch`. The other root attributes are kept."""
    for child in list(document.root):
        document.remove(child)
    for child in list(parse_input(_EMPTY_CONTENT, "erase")):
        document.insert(document.root, detached(child))
    document.set_attribute(document.root, "admin_epoch", str(document.version.admin_epoch + 1))


def bump(document: Document) -> None:
    """Increment the epoch without any other change."""
    document.set_attribute(document.root, "epoch", str(document.version.epoch + 1))


def patch(document: Document, request: Request) -> None:
    """Apply a client's patch in format 1 or 2. Raise `PatchError` or `OldDataError` if it does not apply."""
    if is_format1(parse_input(request.xml, "patch")):
        apply_input(document, request.xml, with_versions=True)
    else:
        apply_patch(document, Patch.from_xml(request.xml))


def upgrade(document: Document) -> bytes:
    """Upgrade the document to the newest possible schema version, unless it already has that version.

    Return warnings about lost settings, one per line. Raise `SchemaError` if the document matches no schema.
    """
    result = upgraded(document.root)
    if not result.version:
        raise SchemaError("the configuration cannot be upgraded, since it is not valid", result.failures)
    if result.version == document.root.get("validate-with"):
        return _lines(result.failures)
    before, present = document.version, document.root.find("status")
    for name, number in (("admin_epoch", before.admin_epoch + 1), ("epoch", 1), ("num_updates", 1)):
        result.root.set(name, str(number))
    if present is None:
        transform_into(document, result.root)
    else:
        _transform_keeping_status(document, result.root, present)
    return _lines((*result.changes, *result.failures))


def _lines(reports: Iterable[Report]) -> bytes:
    return "".join(f"{report.severity}: {report.sentence()}\n" for report in reports).encode()


def _place(request: Request) -> str:
    return f"section '{request.section}'" if request.section else "the document"
