"""Values that were moved to secret files are removed from earlier CIB versions."""

import pytest

from cib.disk.secret_redaction import redact_secrets, secret_pairs

PAIR = (b"a-pw", b"passwd")


def test_only_values_equal_to_the_secret_marker_are_found() -> None:
    document = (
        b'<cib remark="lrm://"><nvpair id="a-pw" name="passwd" value="lrm://"/><nvpair value="lrm://" name="b" id="b"/>'
        b'<nvpair id="c" name="lrm://" value="d"/><nvpair id="d" name="d" value="see lrm://"/></cib>'
    )
    assert secret_pairs(document) == {PAIR, (b"b", b"b")}
    assert secret_pairs(b"<cib/>") == frozenset()


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (b'<nvpair id="a-pw" name="passwd" value="x"/>', b'<nvpair id="a-pw" name="passwd" value="lrm://"/>'),
        (
            b"<nvpair value='a > b' name='passwd'\n id='a-pw' />",
            b"<nvpair value=\"lrm://\" name='passwd'\n id='a-pw' />",
        ),
        (b'<nvpair id="a-pw" name="other" value="x"/>', b'<nvpair id="a-pw" name="other" value="x"/>'),
        (b'<nvpair id="a-pw2" name="passwd" value="x"/>', b'<nvpair id="a-pw2" name="passwd" value="x"/>'),
        (b'<nvpair id="a-pw" name="passwd"/>', b'<nvpair id="a-pw" name="passwd"/>'),
        (b'<rsc_ticket id="a-pw" value="x"/>', b'<rsc_ticket id="a-pw" value="x"/>'),
    ],
)
def test_only_the_nvpair_value_changes(before: bytes, after: bytes) -> None:
    other = b'<a id="x" value="y"/>'
    for data, cleaned in ((before, after), (other + before + other + before, other + after + other + after)):
        assert redact_secrets(b"<cib>" + data + b"</cib>", frozenset({PAIR})) == b"<cib>" + cleaned + b"</cib>"
