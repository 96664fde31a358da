"""The resource graph shows each constraint in the right direction, respects ACLs and is limited in size."""

import re
from itertools import pairwise
from pathlib import Path

from console.view_models.resource_graph import BOXES_MAX, COMPONENT_BOXES_MAX
from tests.unit.console.browsing import Browser
from tests.unit.console.clusters import SICK, WELL
from tests.unit.console.example_shop import SHOP, extended, primitives
from tests.unit.console.test_emergencies import Person
from tests.unit.console.test_partial_access import LINE, as_alice


def boxes(page: str) -> list[str]:
    return re.findall(r'<g data-key="(.*?)"', page)


def edges(page: str) -> set[str]:
    return set(re.findall(r'<path class="edge[^>]*><title>(.*?)</title>', page))


def test_constraints_become_edges_and_boxes_are_in_start_order(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", SHOP)
    page = browser.get("/graph?text=postgres").text
    assert boxes(page) == ["database", "data", "postgres", "web", "job"]
    assert edges(page) == {
        "database-first: database before web",
        "job-last: web before job",
        "web-with-database: web with database",
        "job-apart: job avoids web",
    }
    assert "Location: 50 on n1" in page
    assert "order job-last web job" in page
    assert edges(browser.get("/graph?text=smtp").text) == {
        "mail-order: spool before smtp",
        "mail-order: smtp before imap",
        *(f"mail-together: includes {name}" for name in ("spool", "smtp", "imap")),
    }
    assert "No resources match" in browser.get("/graph?text=nothing").text


def test_loops_clones_patterns_and_unordered_sets(tmp_path: Path) -> None:
    constraints = (
        '<rsc_order id="loop" first="job" then="web"/><rsc_order id="inner" first="ping" then="web"/>'
        '<rsc_location id="pattern" rsc-pattern="^w" node="n1" score="5"/>'
        '<rsc_order id="any"><resource_set id="s" sequential="false"><resource_ref id="web"/>'
        '<resource_ref id="job"/></resource_set></rsc_order>'
    )
    document = extended(WELL, f'<clone id="pings">{primitives("ping")}</clone>', constraints)
    page = Browser(tmp_path / "cib.xml", document).get("/graph").text
    assert set(boxes(page)) == {"web", "job", "pings", "pattern", "any", "power"}
    assert {"loop: job before web", "inner: pings before web", "any: includes web"} < edges(page)
    assert "any: web before job" not in edges(page)


def test_a_large_graph_is_truncated_with_a_notice_and_can_be_searched(tmp_path: Path) -> None:
    names = [f"r{number}" for number in range(400)]
    chain = "".join(f'<rsc_order id="o-{a}" first="{a}" then="{b}"/>' for a, b in pairwise(names[:100]))
    browser = Browser(tmp_path / "cib.xml", extended(WELL, primitives(*names), chain))
    page = browser.get("/graph").text
    assert len(boxes(page)) == BOXES_MAX
    assert "This graph is incomplete" in page
    assert "Graphs not shown: 143" in page
    nearby = boxes(browser.get("/graph?text=r70").text)
    assert len(nearby) == COMPONENT_BOXES_MAX
    assert {"r69", "r70", "r71"} < set(nearby)


def test_hidden_resources_are_absent(tmp_path: Path) -> None:
    async def play(person: Person) -> None:
        await person.opens("/graph")
        assert "web" in boxes(person.page)
        assert "postgres" not in person.page
        assert "database" not in person.page
        assert LINE in person.page

    as_alice(tmp_path, SHOP, {"/cib": "read", "//group": "deny"}, play)


def test_the_graph_updates_live_without_violating_the_csp(console, window) -> None:
    window.open(f"{console.address}/graph")
    window.wait_for("web: Started on n1")
    console.change(SICK)
    window.wait_for("web: Stopped")
    assert window.tell("document.querySelector('[data-key=web] .box.wrong').getBBox().width") > 0
