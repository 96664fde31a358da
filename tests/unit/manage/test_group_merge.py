"""Concurrent changes of a group conflict only if they disagree about its start order."""

import pytest

from cib.tree.xml import Element, add_element, new_element
from manage.configuration.editing.three_way_merge import ConflictingEdits, merge_three_way


def group(words: str) -> Element:
    """Return a group with the given members, and a meta attribute for each word in capitals."""
    element = new_element("group", {"id": "g"})
    for word in words.split():
        if word.isupper():
            add_element(add_element(element, "meta_attributes", id="meta"), "nvpair", id=word, name=word, value="1")
        else:
            add_element(element, "primitive", id=word)
    return element


@pytest.mark.parametrize(
    ("theirs", "yours", "members", "attributes"),
    [
        ("X a b", "a b Y", "a b", "X Y"),
        ("X a b", "b a", "b a", "X"),
        ("b a", "X a b", "b a", "X"),
        ("a", "a c b", "a c", ""),
        ("c a b", "a", "c a", ""),
    ],
)
def test_independent_changes_are_merged(theirs: str, yours: str, members: str, attributes: str) -> None:
    merged = merge_three_way(group("a b"), group(theirs), group(yours))
    assert [each.get("id") for each in merged.iter("primitive")] == members.split()
    assert [each.get("name") for each in merged.iter("nvpair")] == attributes.split()


@pytest.mark.parametrize(("theirs", "yours"), [("a b c", "a b d"), ("b a", "a b c"), ("c a b", "a d b")])
def test_different_start_orders_conflict(theirs: str, yours: str) -> None:
    with pytest.raises(ConflictingEdits):
        merge_three_way(group("a b"), group(theirs), group(yours))


def test_a_member_whose_deletion_loses_a_conflict_keeps_its_place() -> None:
    theirs = group("storage server address")
    theirs[0].set("description", "changed")
    merged = merge_three_way(group("storage server address"), theirs, group("server address"), winner="theirs")
    assert [each.get("id") for each in merged] == ["storage", "server", "address"]


@pytest.mark.parametrize("winner", ["theirs", "yours"])
def test_a_new_member_keeps_its_place_whichever_side_wins(winner: str) -> None:
    merged = merge_three_way(group("a b"), group("storage a b"), group("a d b"), winner=winner)
    assert [each.get("id") for each in merged] == ["storage", "a", "d", "b"]
