"""The Status page: headline, findings, services, nodes, incidents and lazy loading of large clusters."""

import asyncio
import re
import time
from contextlib import closing
from pathlib import Path

import pytest

from bench.generated import mixed
from crmd.incidents.records import Incident, Outage, Step
from crmd.messages import FenceRecord
from manage.common.suggested_fix import advise
from manage.frontend.cib_source import FileOrigin
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.view_models.capitalisation import begun
from manage.frontend.view_models.suggested_fixes import remedy_view
from manage.health import assessment
from manage.state.status.service_status import read_status_with_services
from pengine.wire import Seen
from stonith.messages import FencingState
from tests.unit.console.browsing import Browser
from tests.unit.console.chromium import Chromium
from tests.unit.console.clusters import HEALTHY, LOST, SICK, WELL, cluster, node, operation
from tests.unit.console.living import House, house
from tests.unit.console.served import served
from tests.unit.console.test_emergencies import Person, at_night
from tests.unit.console.test_outcomes import OFF, POWER
from tests.unit.console.test_pages import words

RUNNING = ("web", operation("web", "start")), ("job", operation("job", "start"))
STANDBY = '<node id="2" uname="n2"><instance_attributes id="a"><nvpair id="a1" name="standby" value="on"/>'
PATCHED = cluster(node(1, POWER, *RUNNING) + OFF).replace(
    '<node id="2" uname="n2"/>', f"{STANDBY}</instance_attributes></node>"
)
MENDED = cluster(
    node(1, POWER, RUNNING[0], ("job", operation("job", "stop"))) + node(2, ("job", operation("job", "stop")))
)


async def says_soon(person: Person, text: str, address: str = "/") -> str:
    """What a page says once it has this."""
    for _ in range(3000):
        answer = await person.browser.get(address)
        if text in answer.text:
            return await person.opens(address)
        await asyncio.sleep(0.01)
    raise AssertionError(words(answer.text))


def headline(page: str) -> tuple[str, str]:
    found = re.search(r'<h1 class="sentence (\w+)">.*?</i>(.*?)</h1>', page, re.DOTALL)
    return found[1], found[2]


@pytest.mark.parametrize(
    ("document", "tone", "sentence", "row"),
    [
        (HEALTHY, "off", "No problem was found", "web running n1 not checked Stop Move job running n2"),
        (SICK, "wrong", "web is not running", "web down job down"),
        (MENDED, "busy", "job is down and is being started on n", "job down -> n"),
        (LOST, "busy", "web is considered down and is waiting for the fencing of n2", "web unknown last on n2"),
        (PATCHED, "risk", "No critical problems", "web running n1"),
    ],
    ids=["well", "sick", "mended", "lost", "patched"],
)
def test_the_headline_is_red_only_without_automatic_recovery(tmp_path: Path, document, tone, sentence, row) -> None:
    page = Browser(tmp_path / "cib.xml", document).get("/").text
    assert headline(page)[0] == tone
    assert headline(page)[1].startswith(sentence)
    assert row in words(page).partition("Services ")[2]
    assert "Stop all resources" not in page


def test_failed_fencing_is_critical_and_links_to_the_attempts(tmp_path: Path) -> None:
    now = int(time.time())

    async def play(here: House, person: Person) -> None:
        told = await says_soon(person, "the switch refuses")
        assert headline(person.page)[0] == "wrong"
        assert "Actions blocked by fencing" in told
        assert '<a href="/fencing">Fencing attempts' in person.page

    at_night(
        tmp_path,
        LOST,
        play,
        FenceRecord("n2", "reboot", FencingState.FAILED, "n1", "n1", "power", "crmd", now, "the switch refuses"),
    )


def test_healthy_services_are_collapsed_in_a_large_cluster(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", mixed(4, 120, "idle", fencing=True))
    assert re.search(r"\d+ more services running Nodes", words(browser.get("/").text))
    listed = browser.get("/resources").text
    assert "depth1" not in listed, "groups that are well are one line"
    assert "depth1" in browser.get("/resources?state=well").text
    names = [each["id"] for each in browser.get("/api/v1/resources?sort=name").json()["resources"] if not each["depth"]]
    assert names == sorted(names)
    assert browser.get("/resources?sort=size").status_code == 400


def many_services(count: int, first: str = "first") -> str:
    """Return a cluster with a warning and `count` services, of which only the last is stopped."""
    names = [first, *(f"app{number}" for number in range(count - 3))]
    role = '<meta_attributes id="m"><nvpair id="m1" name="target-role" value="Stopped"/></meta_attributes>'
    agent = 'class="ocf" provider="heartbeat" type="Dummy"'
    added = "".join(f'<primitive id="{name}" {agent}>{role * (name == names[-1])}</primitive>' for name in names)
    running = ((name, operation(name, "start")) for name in names[:-1])
    document = cluster(node(1, POWER, *RUNNING, *running) + OFF).replace("</resources>", f"{added}</resources>")
    return document.replace('<node id="2" uname="n2"/>', f"{STANDBY}</instance_attributes></node>")


@pytest.mark.parametrize(("count", "are_warnings_first"), [(12, False), (30, True), (31, True), (60, True)])
def test_many_services_hide_neither_warnings_nor_stopped_services(tmp_path: Path, count, are_warnings_first) -> None:
    page = Browser(tmp_path / "cib.xml", many_services(count)).get("/").text
    table = page.partition('id="services"')[2].partition("</table>")[0]
    assert table.count('<th scope="row"><a href="/resources/') == min(count, 30)
    assert f"app{count - 4} stopped" in words(page)
    assert (page.index('id="risk"') < page.index('id="services"')) == are_warnings_first


def test_a_long_name_wraps_only_its_own_row(tmp_path: Path, browser: Chromium) -> None:
    with served(tmp_path, many_services(5, "customer_portal_" * 6)) as console, closing(browser.window(1280)) as window:
        console.let_in(window)
        heights = window.tell("[...document.querySelectorAll('#services tbody tr')].map(row => row.offsetHeight)")
    assert sum(height > 40 for height in heights) == 1


def test_incidents_have_a_headline_and_a_timeline(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("manage.frontend.cluster_subscription.TICK_S", 0.05)
    at = int(time.time() - 3600) * 1000
    steps = [Step(at, "n2 lost (no answer on any link)"), Step(at + 1000, "n2 fenced")]
    outage = Outage("job", at - 2000, at + 1000, at + 3000, at + 4000, ("n1",))

    async def play(here: House, person: Person) -> None:
        here.controller.incidents = [Incident(["n2"], steps, [outage], ["job"], ["n2"], at + 4000, key="k")]
        here.controller.change(HEALTHY)
        told = await says_soon(person, "Recent incidents")
        assert told.startswith("Cluster is healthy since ")
        assert "n2 lost (no heartbeat on any link) job was down for 2 to 6 s" in told
        told = await person.opens(re.search(r"/history/incidents/\d+", person.page)[0])
        assert "job was down for 2 to 6 s, and recovered on n1." in told
        assert re.search(r"\(\+1 s\) n2 fenced .* \(\+4 s\) job recovered on n1", told)
        assert "Available job " in await person.opens("/history/incidents")
        assert (await person.browser.get("/history/incidents/1000")).status_code == 404

    at_night(tmp_path, HEALTHY, play)


def test_a_large_cluster_is_read_only_on_request(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("crmd.serving.cluster_summary.HISTORIES_MIN", 6)
    monkeypatch.setattr("manage.frontend.cluster_subscription.OUTLINE_S", 0.01)

    def becomes(here: House, document: str) -> None:
        status = read_status_with_services(document.encode())
        here.controller.document, here.controller.seen = document, Seen(str(hash(document)), tuple(status.services))

    async def night() -> None:
        async with house(tmp_path, WELL) as here, here.browser() as browser:
            becomes(here, WELL)
            await browser.get(f"/enter/{here.people.new_login_code(int(time.time()))}")
            person = Person(browser)
            told = await person.opens("/")
            assert told.startswith("All services are running")
            assert "The configuration was not checked" in told
            assert "web running n1 job running n2 Nodes" in told
            assert "n1 online n2 online 2 of 2 nodes online, with quorum" in told
            becomes(here, LOST)
            told = await says_soon(person, "n2 is not responding")
            assert told.startswith("web is considered down and is waiting for the fencing of n2")
            assert here.controller.subscribed == 0

            assert "oading the CIB of this large cluster" in (await browser.get("/resources?full=1")).text
            await says_soon(person, "Constraints", "/resources?full=1")
            assert here.controller.subscribed == 1
            assert "was not checked" not in await person.opens("/")

    asyncio.run(night())


@pytest.mark.parametrize(
    ("given", "sentence", "command"),
    [
        (advise("Remove it", "crm resource clear", "web"), "Remove it.", "crm resource clear web"),
        (advise("Read its log"), "Read its log.", ""),
        (advise("Restart", "heartbeat restart", on="n1"), "Restart. Run this command on n1.", "heartbeat restart"),
    ],
)  # fmt: skip
def test_remedies_separate_the_instruction_from_the_command(tmp_path: Path, given, sentence, command) -> None:
    (tmp_path / "cib.xml").write_text(WELL)
    found = remedy_view(SnapshotCache(FileOrigin(tmp_path / "cib.xml", "a file"), assessment).snapshot(), given)
    assert (found.sentence, found.command) == (sentence, command)


def test_capitalisation_preserves_ids() -> None:
    clauses = ("shop-web can't run", "mail can't run", "node n1 is off")
    assert [begun(each, {"mail"}) for each in clauses] == ["shop-web can't run", "mail can't run", "Node n1 is off"]


def test_daemons_utilization_and_constraints_are_listed(tmp_path: Path) -> None:
    def has(name: str, amount: int) -> str:
        return f'<utilization id="u-{name}"><nvpair id="u-{name}-1" name="cpu" value="{amount}"/></utilization>'

    document = WELL.replace('uname="n1"/>', f'uname="n1">{has("n1", 8)}</node>').replace(
        '"web" class="ocf" provider="heartbeat" type="Dummy"/>',
        f'"web" class="ocf" provider="heartbeat" type="Dummy">{has("web", 3)}</primitive>',
    )
    browser = Browser(tmp_path / "cib.xml", document)
    told = words(browser.get("/nodes/n1").text)
    assert "heartbeat is a member crmd has joined" in told
    assert "cpu 3 of 8" in told
    assert "job-last web , job order job-last web job" in words(browser.get("/constraints?text=order").text)
    assert browser.get("/api/v1/constraints?text=power").json() == {"constraints": [], "total": 0}


def test_simulation_reports_interruptions_on_unaffected_nodes(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", mixed(4, 40, "idle", fencing=True).replace("resource-stickiness", "other"))
    asked = {"steps": [{"kind": "node", "name": "node1", "becomes": "lost"}]}
    found = browser.post("/api/v1/what-if", json=asked, headers={"sec-fetch-site": "same-origin"}).json()
    assert re.fullmatch(r"Yes, but \d+ services on unaffected nodes would be interrupted", found["sentence"])
    assert found["level"] == "risk"
