"""A validation error does not reveal a value that the user may not read, whatever its wording."""

import pytest
from msgspec.structs import replace

from cib.access.acls import Subject
from cib.access.validation_error_filter import filter_error
from cib.document import Document
from cib.errors import SchemaError
from cib.requests import Request
from cib.schema import validate
from tests.unit.cib.test_access import DENIED


@pytest.mark.parametrize("attribute", ["rsc", "score"])
def test_a_hidden_value_is_withheld_from_a_reworded_error(attribute):
    def constraint(**values):
        values = {"rsc": "dark", "node": "n1", "score": "1"} | values
        return '<rsc_location id="new" rsc="{rsc}" node="{node}" score="{score}"/>'.format(**values)

    def shown_after(sent):
        request = Request("create", "constraints", xml=sent.encode())
        return filter_error(Subject("ann"), Document.from_bytes(DENIED.encode()), [request], error).reports

    wrong = constraint(**{attribute: "classified"})
    invalid = DENIED.replace("<constraints/>", "<constraints></constraints>").replace(
        "<constraints>", f"<constraints>{wrong}"
    )
    (report,) = validate(Document.from_bytes(invalid.encode()))
    error = SchemaError("invalid", (replace(report, text="Invalid: classified"),))

    assert not shown_after(constraint())
    assert shown_after(wrong)
