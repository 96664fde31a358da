"""Filters validation errors so that they reveal nothing that the ACLs hide from a user."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cib.access.acl_filtered_copy import ReadableCopy
from cib.access.acls import Subject, access_for
from cib.document import Document
from cib.errors import CibError, SchemaError
from cib.requests import Request
from cib.tree.xml import Element, parse_input
from cib.values.validation_reports import Report

_OF_OTHERS = "the error is in a part of the CIB that user {} is not allowed to read"


def filter_error(subject: Subject, document: Document, requests: Sequence[Request], error: SchemaError) -> SchemaError:
    """Return a validation error with only the messages that the requesting user may see.

    A restricted user sees a message only if every value that it quotes is readable or came from the user's own
    requests.
    """
    access = access_for(document, subject)
    if access is None or access.sees_every_value(document):
        return error
    known = set(_names_and_values(ReadableCopy(document, access.marks).document.root))
    for request in requests:
        try:
            known.update(_names_and_values(parse_input(request.xml, request.op)) if request.xml else ())
        except CibError:
            continue
    told = tuple(report for report in map(_without_others, error.reports) if _mentioned(report) <= known)
    limited = SchemaError(error.text, told)
    if not told:
        limited.details = (_OF_OTHERS.format(subject.user),)
    return limited


def _names_and_values(root: Element) -> Iterator[str]:
    for element in root.iter("*"):
        yield str(element.tag)
        for name, value in element.items():
            yield name
            yield value


def _without_others(report: Report) -> Report:
    """Return a copy of a validation message for a user who is restricted by ACLs.

    The copy omits the line number and details about other elements, which may be hidden from the user.
    """
    text = report.text
    if report.code == "id.duplicate":
        text = f"the id '{report.value}' is already in use"
        return Report(report.code, report.severity, text, attribute=report.attribute, value=report.value)
    return Report(
        report.code, report.severity, text, report.element, report.id, attribute=report.attribute, value=report.value
    )


def _mentioned(report: Report) -> set[str]:
    words = {report.value, report.id, report.element, report.attribute} - {""}
    # Messages from libxml2 are free text and may contain any value.
    return words | ({report.text} if report.code == "schema.invalid" else set())
