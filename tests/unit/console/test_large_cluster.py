"""The pages of a large cluster load its operation histories only if they would otherwise be wrong."""

import asyncio
import time
from pathlib import Path

import pytest

from bench.generated import mixed
from console.view_models.constraints import constraints
from console.view_models.resource_graph import resource_graph
from manage.frontend.cib_source import FileOrigin
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.health import assessment
from manage.state.status.service_status import read_status_with_services
from pengine.wire import Seen
from tests.unit.console.clusters import LOST, WELL
from tests.unit.console.living import house
from tests.unit.console.test_pages import words
from tests.work import calls_of

pytestmark = pytest.mark.slow

ORDERED = WELL.replace("<constraints>", '<constraints><rsc_order id="web-first" first="web" then="job"/>')
REMOTE = WELL.replace(
    "</resources>", '<primitive id="far" class="ocf" provider="pacemaker" type="remote"/></resources>'
)
FENCE_ON_FAILURE = (
    '<op_defaults><meta_attributes id="d"><nvpair id="d1" name="on-fail" value="fence"/></meta_attributes>'
    "</op_defaults></configuration>"
)


@pytest.fixture(autouse=True)
def every_cluster_is_large(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("crmd.serving.cluster_summary.HISTORIES_MIN", 1)


def failed(operation: str) -> str:
    pair = f'<nvpair id="f" name="fail-count-web#{operation}" value="1"/>'
    block = f'<transient_attributes id="t"><instance_attributes id="t1">{pair}</instance_attributes>'
    return WELL.replace("</node_state>", f"{block}</transient_attributes></node_state>", 1)


def visit(directory: Path, document: str, *addresses: str) -> tuple[list[str], int]:
    """Return the pages, and the number of subscriptions to the whole CIB."""

    async def browse() -> tuple[list[str], int]:
        async with house(directory, document) as here, here.browser() as browser:
            here.controller.seen = Seen("1", tuple(read_status_with_services(document.encode()).services))
            await browser.get(f"/enter/{here.people.new_login_code(int(time.time()))}")
            return [(await browser.get(address)).text for address in addresses], here.controller.subscribed

    return asyncio.run(browse())


def test_pages_are_built_from_the_outline(tmp_path: Path) -> None:
    expected = {
        "/resources": "web service running n1 job service running n2",
        "/resources?node=n2": "Location job service running n2",
        "/resources/web": "order web-first",
        "/resources/power": "not loaded",
        "/constraints": "order web-first",
        "/graph": "web before job",
        "/nodes": "2 of 2 online",
        "/nodes/n1": "web service running n1",
        "/fencing": "power not loaded",
        "/drafts": "web-first",
        "/wizards": "Virtual IP",
        "/history/versions": "versions",
        "/access": "Sessions",
        "/help": "Help",
    }
    pages, subscriptions = visit(tmp_path, ORDERED, *expected)
    for (address, text), page in zip(expected.items(), pages, strict=True):
        assert text in words(page), address
    assert 'href="/resources?node=n2&amp;full=1"' in pages[1]
    assert subscriptions == 0


def test_a_lost_node_is_not_shown_as_empty(tmp_path: Path) -> None:
    (node, listing), subscriptions = visit(tmp_path, LOST, "/nodes/n2", "/resources?state=wrong")
    assert "may still be active on it" in words(node)
    assert "is waiting for the fencing of n2" in words(listing)
    assert subscriptions == 0


def test_a_failed_monitor_does_not_hide_the_node_states(tmp_path: Path) -> None:
    assert "2 of 2 online" in visit(tmp_path, failed("monitor_10000"), "/nodes")[0][0]


@pytest.mark.parametrize(
    ("document", "address"),
    [
        pytest.param(WELL, "/api/v1/resources", id="API"),
        pytest.param(WELL, "/resources?state=failed", id="fail counts"),
        pytest.param(WELL, "/resources/web:0", id="instance"),
        pytest.param(WELL, "/act?action=resource.stop&name=web", id="preview"),
        pytest.param(LOST, "/fencing", id="unclean node"),
        pytest.param(REMOTE, "/nodes", id="remote node"),
        pytest.param(failed("stop_0"), "/fencing", id="failed stop"),
        pytest.param(failed("monitor_10000").replace("</configuration>", FENCE_ON_FAILURE), "/nodes", id="on-fail"),
    ],
)
def test_the_whole_cib_is_loaded_if_the_outline_is_not_enough(tmp_path: Path, document: str, address: str) -> None:
    (page,), subscriptions = visit(tmp_path, document, address)
    assert subscriptions or "oading the CIB of this large cluster" in page


@pytest.mark.parametrize("view", [constraints, resource_graph])
def test_twice_the_constraints_take_twice_the_work(tmp_path: Path, view) -> None:
    def calls(primitives: int) -> int:
        (tmp_path / "cib.xml").write_text(mixed(2, primitives))
        snapshot = SnapshotCache(FileOrigin(tmp_path / "cib.xml", "a file"), assessment).snapshot()
        view(snapshot)
        return calls_of(lambda: view(snapshot))

    assert calls(120) < 2.3 * calls(60)
