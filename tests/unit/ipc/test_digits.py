"""What counts as a number is one for `int`."""

import pytest

from ipc.text.integers import is_number, is_signed_number


@pytest.mark.parametrize("text", ["", " 1", "1\n", "1_0", "1.0", "²", "٣", "9" * 5000, "-", "--1", "+-1", "-²"])
def test_what_only_looks_like_a_number_is_none(text):
    assert not is_number(text)
    assert not is_signed_number(text)


def test_a_sign_counts_only_where_one_is_expected():
    assert [is_number(each) for each in ("0", "007", "-1", "+1")] == [True, True, False, False]
    assert all(map(is_signed_number, ("0", "-1", "+1")))
