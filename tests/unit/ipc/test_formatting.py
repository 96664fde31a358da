"""Lists and tables in messages."""

from ipc.text.formatting import abbreviated, align_columns, join_words


def test_conjunction_precedes_only_the_last_word() -> None:
    assert [join_words("abc"[:count]) for count in range(4)] == ["", "a", "a and b", "a, b and c"]
    assert join_words(iter("abc"), "or") == "a, b or c"


def test_count_never_replaces_a_single_item() -> None:
    assert abbreviated(["a", "b", "c"], 2) == ["a", "b", "c"]
    assert abbreviated(["a", "b", "c", "d"], 2, "more reasons") == ["a", "b", "2 more reasons"]


def test_columns_fit_their_widest_cell_without_trailing_spaces() -> None:
    assert align_columns([("node", "state"), ("alpha1", "up"), ("b", "")]) == ["node    state", "alpha1  up", "b"]
