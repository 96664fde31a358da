"""Saving an unchanged form preserves the object, across many real configurations."""

from __future__ import annotations

from functools import cache
from pathlib import Path

import pytest

from cib.tree.xml import to_canonical
from manage.configuration.editing.load_objects import replace_objects
from manage.configuration.editing.show import select, text_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from manage.configuration.language.parsed_objects import AgentSpec
from manage.frontend.drafts.editing import VIEWS, OpenedObject, form, lines, save, xml
from manage.frontend.drafts.forms import parse_element
from manage.resources.agents.metadata import read_metadata
from tests.unit.crmsh.samples import TWO_NODES

CASES = sorted((Path(__file__).parents[2] / "differential" / "cases").glob("*.xml"))


@cache
def known(agent: AgentSpec):
    return read_metadata(agent.standard, agent.provider, agent.type)


@pytest.mark.parametrize("path", CASES, ids=lambda path: path.stem)
def test_saving_an_unchanged_form_changes_nothing(path: Path) -> None:
    copy = WorkingCopy.from_bytes(path.read_bytes())
    before = to_canonical(copy.cib)
    for element in copy.objects():
        there = OpenedObject(element, parse_element(element))
        parts = form(copy, there, known)
        for view in VIEWS if parts else VIEWS[1:]:
            given = {field.name: field.value for part in parts for field in (*part.fields, *part.more)}
            if view != "form":
                given = {"text": lines(copy, there) if view == "text" else xml(there)}
            save(copy, there, view, given)
    assert to_canonical(copy.cib) == before


@pytest.mark.parametrize("line", ["group inner db", "clone outer inner meta interleave=true"])
def test_an_edited_container_stays_where_it_is(line: str) -> None:
    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    for each in ("group inner db", "clone outer inner"):
        copy.enter(each)
    element = copy.find(line.split()[1])
    assert element is not None
    replace_objects(copy, [element], [parse_line(line)])
    text = text_of(copy, select(copy, []))
    assert "group inner db" in text
    assert "clone outer inner" in text
