"""Checking a configuration: the schema first, then what the schema cannot say."""

from __future__ import annotations

from cib.checks import check
from cib.document import Document
from cib.errors import ParseError
from cib.schema import validate
from cib.tree.places import located
from cib.values.reports import Report
from manage.configuration.deciding import check_in_vain
from manage.configuration.fencing_check import check_fencing
from manage.configuration.void_constraints import check_void


def verify_cib(data: bytes, source: str = "") -> list[Report]:
    """Everything that is wrong with a document, errors first; with file, line and column where it is a file's."""
    try:
        document = Document.from_bytes(data, source or "the configuration")
    except ParseError as error:
        return [Report("xml.malformed", "error", str(error))]
    reports = verify(document)
    return list(located(reports, document.root, data, source)) if source else reports


def verify(document: Document) -> list[Report]:
    """Everything that is wrong with a document that was read, errors first."""
    reports = list(validate(document))
    if not any(report.severity == "error" for report in reports):
        reports += [*check(document), *check_void(document), *check_fencing(document), *check_in_vain(document)]
    return sorted(reports, key=lambda report: report.severity != "error")
