"""Any text that passes the integer check can be converted with `int`."""

import pytest

from ipc.text.integer_parsing import is_number, is_signed_number


@pytest.mark.parametrize("text", ["", " 1", "1\n", "1_0", "1.0", "²", "٣", "9" * 5000, "-", "--1", "+-1", "-²"])
def test_text_that_only_resembles_an_integer_is_rejected(text):
    assert not is_number(text)
    assert not is_signed_number(text)


def test_sign_is_accepted_only_when_allowed():
    assert [is_number(each) for each in ("0", "007", "-1", "+1")] == [True, True, False, False]
    assert all(map(is_signed_number, ("0", "-1", "+1")))
