"""Alert agents run as a user to which no ACL applies, so editing an alert must not widen a user's permissions."""

import pytest

from cib.access.acls import Subject
from cib.document import Document
from cib.errors import AccessDeniedError
from cib.operations import apply_requests
from cib.requests import Request
from tests.unit.cib.test_access import with_option

ALERTS = '<alerts><alert id="log" path="/bin/true"><recipient id="file" value="/log"/></alert></alerts>'


def change(allowed, operation, xml):
    cib = Document.from_bytes(with_option(allowed).to_bytes().replace(b"<acls>", f"{ALERTS}<acls>".encode()))
    apply_requests(cib, [Request(operation, "alerts", xml=xml.encode())], subject=Subject("operator"))
    return cib.to_bytes().decode()


@pytest.mark.parametrize(
    ("operation", "xml"),
    [
        ("create", '<alert id="new" path="/other"/>'),
        ("modify", '<recipient id="file" value="/other"/>'),
        ("replace", ALERTS.replace("/bin/true", "/other")),
    ],
)
def test_editing_an_alert_needs_write_access_to_the_acls(operation, xml):
    with pytest.raises(AccessDeniedError, match="change an alert"):
        change("//alerts", operation, xml)
    assert "/other" in change("//alerts | //acls", operation, xml)


def test_keeping_or_deleting_an_alert_needs_no_further_access():
    assert 'id="log"' in change("//alerts", "replace", ALERTS)
    assert 'id="log"' not in change("//alerts", "delete", '<alert id="log"/>')
