"""Each conflicting object is resolved separately, and all compatible changes are kept."""

import pytest

from cib.schema import validate
from manage.configuration.editing.conflict_resolution import conflicts_of, rebase
from manage.configuration.editing.object_sort_order import arrange, keys_of
from manage.configuration.editing.show import select, text_of
from tests.unit.manage.test_merging import changed


@pytest.mark.parametrize(
    ("yours", "theirs", "choices", "expected"),
    [
        (
            ["set a.fake 2", "primitive b Dummy fake=2"],
            ["set a.fake 3", "primitive b Dummy fake=3"],
            {"primitive a": "yours", "primitive b": "theirs"},
            ["set a.fake 2", "primitive b Dummy fake=3"],
        ),
        (
            ["rsc_defaults priority=1 is-managed=true"],
            ["rsc_defaults priority=2"],
            {"rsc_defaults rsc-options": "theirs"},
            ["rsc_defaults priority=2 is-managed=true"],
        ),
        (["group new d"], ["group other d"], {"group new": "yours"}, ["group new d"]),
        (["group new d"], ["group other d"], {"group new": "theirs"}, ["group other d"]),
        (["-first"], ["order first g d"], {"order first": "yours"}, ["-first"]),
        (["order first g d"], ["-first"], {"order first": "yours"}, ["order first g d"]),
        (["group g b a"], ["group g a b d"], {"group g": "yours"}, ["group g b a d"]),
    ],
)
def test_choices(yours, theirs, choices, expected):
    copy, current, wanted = changed(*yours), changed(*theirs).cib, changed(*expected)
    assert [f"{each.kind} {each.name}" for each in conflicts_of(copy, current)] == list(choices)
    result = rebase(copy, current, lambda each: choices[f"{each.kind} {each.name}"])
    assert not list(validate(result.document))
    assert text_of(result, select(result, [])) == text_of(wanted, select(wanted, []))


def test_an_edit_keeps_the_other_writers_order_of_resources():
    edited, reordered = changed("set a.fake 2"), changed()
    arrange(reordered.document, reversed(keys_of(reordered.root)))
    for yours, theirs in ((edited, reordered), (reordered, edited)):
        assert keys_of(rebase(yours, theirs.cib, pytest.fail).root) == keys_of(reordered.root)
