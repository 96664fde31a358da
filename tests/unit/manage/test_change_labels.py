"""The history names the defaults and objects that a change adds or removes together with their section."""

import pytest

from cib.document import Document
from manage.state.history.cib_versions import changes_between


def cib(section=""):
    return Document.from_bytes(f'<cib epoch="1"><configuration><resources/>{section}</configuration></cib>'.encode())


def defaults(tag, **values):
    pairs = "".join(f'<nvpair id="d-{name}" name="{name}" value="{value}"/>' for name, value in values.items())
    return f'<{tag}><meta_attributes id="d">{pairs}</meta_attributes></{tag}>'


@pytest.mark.parametrize(
    ("before", "after", "labels"),
    [
        (
            "",
            defaults("rsc_defaults", priority=1, critical=0),
            ("resource default priority", "resource default critical"),
        ),
        ("<op_defaults/>", defaults("op_defaults", timeout=1), ("operation default timeout",)),
        (defaults("op_defaults", timeout=1), defaults("op_defaults", timeout=2), ("operation default timeout",)),
        (defaults("rsc_defaults", priority=1), "", ("removed: resource default priority",)),
        (defaults("rsc_defaults", priority=1), defaults("rsc_defaults"), ("removed: resource default priority",)),
        ("", '<tags><tag id="all"/></tags>', ("new: all",)),
        ('<tags><tag id="all"/></tags>', "", ("removed: all",)),
    ],
)
def test_labels(before, after, labels):
    assert changes_between(cib(before), cib(after)) == labels
