"""Results derived from a working copy's journal equal those of a full scan of the document."""

from contextlib import suppress
from random import Random

import pytest

from bench.generated import SITUATIONS, mixed
from cib.document import Document
from cib.patches.diff import compare, compare_by_journal
from cib.tree.xml import ids_in
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing import working_copy
from manage.configuration.editing.sections import object_id
from manage.configuration.editing.working_copy import WorkingCopy
from manage.state.status.queries import partial_status
from manage.state.status.reader import read_status
from manage.state.status.resource_location import find_views
from tests.seeds import BULK, first_seed
from tests.unit.crmsh.samples import TWO_NODES

SESSIONS = 2000 if BULK else 60
NAMES = [f"{kind}{number}" for kind in "pgct" for number in range(4 if kind == "p" else 2)]


def a_step(chance, number):
    """What somebody does to a working copy, of whom many lines are refused."""
    a, b, c = chance.sample(NAMES, 3)
    p, q = chance.sample(NAMES[:4], 2)
    two = chance.randrange(2)
    line = chance.choice((
        f"primitive {p} Dummy op monitor interval={number + 1}", f"primitive {p} @model", f"group g{two} {p} {q}",
        f"group g{two} {p}", f"clone c{two} {a}", f"tag t{two} {a} {b}", f"order o{number} Mandatory: {a} {b}",
        f"order o{number} Mandatory: {a} {b} {c}", f"colocation w{number} inf: {a} {b}",
        f"colocation w{number} inf: {a} model", f"location l{number} {a} 5: n1", f"location l{number} /^p/ 5: n1",
        f"property batch-limit={two}", f"monitor {p} {two + 1}m",
    ))  # fmt: skip
    others = (
        lambda copy: copy.delete([a]),
        lambda copy: copy.rename(a, b),
        lambda copy: copy.modify_group(f"g{two}", "add", p),
        lambda copy: copy.modify_group(f"g{two}", "remove", p),
    )
    return chance.choice(others) if chance.randrange(5) == 0 else lambda copy: copy.enter(line)


def played(seed):
    """The copy after each step."""
    chance, copy = Random(seed), WorkingCopy.from_bytes(TWO_NODES.encode())
    copy.enter("rsc_template model Dummy")
    copy.note_step("template")
    for number in range(50):
        with suppress(LanguageError):
            a_step(chance, number)(copy)
            copy.note_step(str(number))
        yield copy


def seeds():
    first = first_seed("journal")
    return range(first, first + SESSIONS)


def test_incremental_index_and_changes_match_a_full_scan():
    for seed in seeds():
        for copy in played(seed):
            assert compare_by_journal(copy.base, copy.document) == compare(copy.base, copy.cib), seed
            objects, ids = copy.objects(), ids_in(copy.root)
            for name in NAMES:
                assert copy.find_all(name) == [each for each in objects if object_id(each) == name], seed
                assert copy.index.is_used(name) == (name in ids), seed


def test_each_step_can_be_undone_and_redone():
    for seed in seeds():
        texts = [WorkingCopy.from_bytes(TWO_NODES.encode()).text]
        for copy in played(seed):
            texts += [copy.text] * (copy.text != texts[-1])
        for text in reversed(texts[1:-1]):
            assert copy.undo(), seed
            assert copy.text == text, seed
        for text in texts[2:]:
            assert copy.redo(), seed
            assert copy.text == text, seed
        assert copy.names() == [object_id(each) for name in copy.names() for each in copy.find_all(name)], seed


def test_local_search_finds_all_references_to_update_for_a_new_object(monkeypatch):
    def outcomes(seed):
        return [(copy.text, sorted(copy.notices)) for copy in played(seed)]

    around = {seed: outcomes(seed) for seed in seeds()}
    assert any("now refers to" in notice for found in around.values() for notice in found[-1][1])
    monkeypatch.setattr(working_copy, "ObjectScope", lambda *_: None)
    for seed, found in around.items():
        assert outcomes(seed) == found, seed


@pytest.mark.parametrize("scope", [working_copy.ObjectScope, lambda *_: None], ids=["local", "full"])
def test_a_tag_that_only_another_tag_lists_is_updated_for_its_first_constraint(monkeypatch, scope):
    monkeypatch.setattr(working_copy, "ObjectScope", scope)
    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    for line in ("clone c db", "tag inner db", "tag outer inner", "order o Mandatory: site inner"):
        copy.enter(line)
    assert "tag inner now refers to c instead of db" in copy.notices


@pytest.mark.parametrize("scope", [working_copy.ObjectScope, lambda *_: None], ids=["local", "full"])
def test_a_tag_that_is_already_in_use_is_updated_for_a_new_constraint(monkeypatch, scope):
    monkeypatch.setattr(working_copy, "ObjectScope", scope)
    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    for line in ("clone c db", "tag t later", "order first Mandatory: site t later"):
        copy.enter(line)
    copy.rename("db", "later")
    copy.enter("colocation second inf: site t")
    assert "tag t now refers to c instead of later" in copy.notices
    assert not any(notice.startswith("order first") for notice in copy.notices)


@pytest.mark.parametrize("situation", SITUATIONS)
def test_resource_status_does_not_depend_on_other_resources_histories(situation):
    def seen(status, name):
        parts = [part for view in find_views(status.resources, name) for part in view.primitives()]
        return [(part.role, part.managed, part.maintenance, [node.name for node in part.nodes]) for part in parts]

    document = Document.from_bytes(mixed(3, 20, situation).encode())
    whole = read_status(document)
    for name in [each.get("id") for each in document.root.iter("primitive", "group", "clone")]:
        assert seen(partial_status(document, [name]), name) == seen(whole, name) != [], name
