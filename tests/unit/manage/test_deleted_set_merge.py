"""Deleting an attribute set keeps the values that another user has added to it."""

import pytest

from cib.tree.xml import parse_xml
from manage.configuration.editing.three_way_merge import ConflictingEdits, merge_three_way


def resource(tag="meta_attributes", **values):
    pairs = "".join(f'<nvpair id="{name}" name="{name}" value="{value}"/>' for name, value in values.items())
    inside = f'<{tag} id="set">{pairs}</{tag}>' if values else ""
    return parse_xml(f'<primitive id="web">{inside}</primitive>'.encode())


@pytest.mark.parametrize("order", [1, -1])
def test_an_added_value_is_kept(order):
    merged = merge_three_way(resource(a=1), *(resource(a=1, b=2), resource())[::order])
    assert [pair.get("name") for pair in merged.iter("nvpair")] == ["b"]


def test_a_set_without_remaining_values_is_deleted():
    assert len(merge_three_way(resource(a=1, b=2), resource(a=1), resource())) == 0


def test_a_changed_value_conflicts():
    with pytest.raises(ConflictingEdits):
        merge_three_way(resource(a=1), resource(a=2), resource())


def test_parameters_belong_together():
    with pytest.raises(ConflictingEdits):
        merge_three_way(resource("instance_attributes", a=1), resource("instance_attributes", a=1, b=2), resource())
