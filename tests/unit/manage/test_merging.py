"""Concurrent configuration changes are merged, and conflicts are reported."""

from __future__ import annotations

import pytest

from cib.document import Document
from cib.schema import validate
from cib.tree.xml import to_line
from manage.configuration.editing.load_objects import replace_objects
from manage.configuration.editing.merge_documents import merged
from manage.configuration.editing.show import select, text_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from tests.unit.crmsh.samples import EMPTY

BEGINNING = (
    "node n1",
    "primitive a Dummy params fake=1 op monitor interval=10s",
    "primitive b Dummy",
    "primitive c Dummy",
    "primitive d Dummy",
    "group g a b",
    "property no-quorum-policy=stop",
    "order first g c",
)


def base() -> WorkingCopy:
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    for line in BEGINNING:
        copy.enter(line)
    return WorkingCopy(copy.cib)


def changed(*lines: str) -> WorkingCopy:
    """A working copy of the beginning, after these lines: an object that there is, becomes what a line says."""
    copy = base()
    for line in lines:
        if line.startswith("-"):
            copy.delete([line[1:]])
            continue
        if line.startswith("set "):
            copy.set_value(*line.split()[1:])
            continue
        thing = parse_line(line)
        there = copy.find(line.split()[1])
        replace_objects(copy, [] if there is None else [there], [thing])
    return copy


def both(yours: WorkingCopy, theirs: WorkingCopy) -> tuple[str, list[str]]:
    both, clashes = merged(yours, theirs.cib)
    document = both.root
    copy = WorkingCopy(document)
    assert [report.text for report in validate(Document.from_bytes(to_line(document).encode()))] == []
    return text_of(copy, select(copy, [])), [clash.name for clash in clashes]


@pytest.mark.parametrize(
    ("yours", "theirs", "results"),
    [
        (
            ["property cluster-name=shop"],
            ["property stonith-enabled=false"],
            ["cluster-name=shop", "enabled=false"],
        ),
        (["set a.fake 2"], ["primitive b Dummy meta priority=5"], ["fake=2", "priority=5"]),
        (["primitive c Dummy meta priority=1"], ["primitive c Dummy meta is-managed=false"], ["priority=1", "is-man"]),
        (["primitive c Dummy op monitor interval=9"], ["primitive c Dummy meta is-managed=false"], ["=9", "is-man"]),
        (["group new c"], ["primitive c Dummy params fake=3"], ["group new c", "fake=3"]),
        (["primitive c Dummy params fake=3"], ["group new c"], ["group new c", "fake=3"]),
        (["group g a b c"], ["primitive a Dummy params fake=8"], ["group g a b c", "fake=8"]),
        (["node n1 attributes rack=1"], ["node n1 attributes standby=on"], ["rack=1", "standby=on"]),
        (["-first"], ["set a.fake 2"], ["fake=2"]),
    ],
)
def test_independent_changes_are_both_kept(yours: list[str], theirs: list[str], results: list[str]) -> None:
    for one, other in ((yours, theirs), (theirs, yours)):
        text, clashes = both(changed(*one), changed(*other))
        assert clashes == []
        assert [result for result in results if result not in text] == []


@pytest.mark.parametrize(
    ("yours", "theirs", "name"),
    [
        (["set a.fake 2"], ["set a.fake 3"], "group g"),
        (["property no-quorum-policy=freeze"], ["property no-quorum-policy=ignore"], "cluster_property_set cib"),
        (["group g b a"], ["group g a b c"], "group g"),
        (["group new c"], ["group other c"], "group new"),
        (["-first"], ["order first g d"], "rsc_order first"),
        (["primitive new Dummy"], ["primitive new Stateful"], "primitive new"),
    ],
)
def test_conflict_keeps_the_live_value(yours: list[str], theirs: list[str], name: str) -> None:
    others = changed(*theirs)
    text, clashes = both(changed(*yours), others)
    assert len(clashes) == 1
    assert clashes[0].startswith(name)
    assert text == text_of(others, select(others, []))
