"""What a limited user is told of a configuration that would not be valid: nothing that he may not read."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cib.access.lists import Subject, access_for
from cib.access.readable_copy import ReadableCopy
from cib.document import Document
from cib.errors import CibError, SchemaError
from cib.requests import Request
from cib.tree.xml import Element, parse_input
from cib.values.reports import Report

_OF_OTHERS = "what is wrong stands where user {} may not read"


def told_to(subject: Subject, document: Document, requests: Sequence[Request], error: SchemaError) -> SchemaError:
    """Return the error as a user may know it, who asked for these requests to the document.

    Whoever may not read everything is told what names only values that he could read or that he gave.
    """
    access = access_for(document, subject)
    if access is None or access.sees_all(document):
        return error
    known = set(_words(ReadableCopy(document, access.marks).document.root))
    for request in requests:
        try:
            known.update(_words(parse_input(request.xml, request.op)) if request.xml else ())
        except CibError:
            continue
    told = tuple(report for report in map(_without_others, error.reports) if _mentioned(report) <= known)
    limited = SchemaError(error.text, told)
    if not told:
        limited.details = (_OF_OTHERS.format(subject.user),)
    return limited


def _words(root: Element) -> Iterator[str]:
    for element in root.iter("*"):
        yield str(element.tag)
        for name, value in element.items():
            yield name
            yield value


def _without_others(report: Report) -> Report:
    """Return a report without what it says of another element than its own, and without the place in the document."""
    text = report.text
    if report.code == "id.duplicate":
        text = f"the id '{report.value}' is taken"
        return Report(report.code, report.severity, text, attribute=report.attribute, value=report.value)
    return Report(
        report.code, report.severity, text, report.element, report.id, attribute=report.attribute, value=report.value
    )


def _mentioned(report: Report) -> set[str]:
    words = {report.value, report.id, report.element, report.attribute} - {""}
    # What libxml2 itself says has no form that we know.
    return words | ({report.text} if report.code == "schema.invalid" else set())
