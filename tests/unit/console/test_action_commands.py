"""Each console action matches its shell command."""

from __future__ import annotations

from datetime import UTC
from pathlib import Path

import pytest

from cib.document import Document
from crmsh.levels.framework.command_framework import Level
from crmsh.levels.operation.node import LEVEL as NODE
from crmsh.levels.operation.site import LEVEL as SITE
from crmsh.levels.resources.resource import LEVEL as RESOURCE
from manage.cib_backend import FileBackend
from manage.common.suggested_fix import Remedy
from manage.frontend.actions.catalogue import KINDS, action_for_remedy, command_of, kind_of
from manage.frontend.actions.definitions import Order, simulate_action
from manage.frontend.actions.dry_run import MemoryBackend
from manage.frontend.actions.preview import preview
from manage.frontend.cib_source import LoadedCib
from manage.frontend.cluster_snapshot import Snapshot
from manage.health import assessment
from tests.unit.console.browsing import HOST, Browser
from tests.unit.console.clusters import LOST, WELL

HERE = {"origin": f"http://{HOST}"}
LEVELS: dict[str, Level] = {"node": NODE, "resource": RESOURCE, "site": SITE}
TICKET = WELL.replace(
    "</constraints>", '<rsc_ticket id="t" rsc="web" ticket="owner" loss-policy="stop"/></constraints>'
)
CLONE = WELL.replace(
    '<primitive id="job"',
    '<clone id="db"><meta_attributes id="db-m"><nvpair id="db-p" name="promotable" value="true"/></meta_attributes>'
    '<primitive id="store" class="ocf" provider="pacemaker" type="Stateful"/></clone><primitive id="job"',
)


@pytest.mark.parametrize("action", KINDS)
def test_each_action_has_a_shell_command(action: str) -> None:
    order = Order(action, "" if action.startswith("cluster.") else "it")
    words = command_of(order, kind_of(order)).split()
    if words[0] == "crm" and words[1] in LEVELS:
        assert words[2] in LEVELS[words[1]].commands
    last = len(words) - len(kind_of(order).last)
    named = bool(order.name)
    remedy = Remedy(" ".join(words[: last - named]), tuple(words[last - named :]), "")
    same_command = Order("resource.move", order.name) if order.action == "resource.switchover" else order
    assert action_for_remedy(remedy) == same_command


@pytest.mark.parametrize(
    ("action", "arguments", "order"),
    [
        ("crm maintenance off", ("web",), Order("resource.ready", "web")),
        ("crm configure property", ("maintenance-mode=false",), Order("cluster.ready")),
        ("crm configure property", ("stop-all-resources=false",), Order("cluster.start-all")),
        ("crm configure property", ("stonith-enabled=false",), None),
        ("crm site ticket", ("grant", "owner"), Order("ticket.grant", "owner")),
        ("crm resource maintenance", ("web",), None),
        ("crm resource cleanup", ("web", "n1"), Order("resource.cleanup", "web", "n1")),
        ("crm cluster start", ("n2",), None),
    ],
)
def test_remedies_map_to_actions(action: str, arguments: tuple[str, ...], order: Order | None) -> None:
    assert action_for_remedy(Remedy(action, arguments, "")) == order


@pytest.mark.parametrize(
    ("document", "order", "finds"),
    [
        (WELL, Order("resource.stop", "web job"), 'value="Stopped"'),
        (CLONE, Order("resource.demote", "db"), 'value="Unpromoted"'),
        (CLONE, Order("resource.promote", "db"), 'value="Promoted"'),
        (WELL, Order("resource.ban", "web"), 'id="cli-ban-web-on-n1"'),
        (WELL, Order("resource.ban", "web", "n2"), 'id="cli-ban-web-on-n2"'),
        (WELL, Order("cluster.stop-all"), 'name="stop-all-resources" value="true"'),
        (TICKET, Order("ticket.grant", "owner"), '<ticket_state id="owner" granted="true"'),
        (TICKET, Order("ticket.standby", "owner"), '<ticket_state id="owner" standby="true"'),
    ],
)
def test_actions_match_their_previews(tmp_path: Path, document: str, order: Order, finds: str) -> None:
    path, kind = tmp_path / "cib.xml", kind_of(order)
    path.write_text(document)
    shown = Document.from_bytes(document.encode())
    before, trial = shown.to_bytes(), MemoryBackend(shown)
    simulate_action(kind, trial, order, lambda sentence: None)
    kind.work(FileBackend(str(path)), order, lambda sentence: None)
    assert finds in path.read_text()
    assert finds in trial.read().decode()
    assert shown.to_bytes() == before


@pytest.mark.parametrize("action", ["resource.stop", "resource.unmanage"])
def test_a_preview_copies_the_operation_history_once(monkeypatch, action: str) -> None:
    snapshot, order = (
        Snapshot(LoadedCib(Document.from_bytes(WELL.encode()), "cib", 0, UTC), assessment),
        Order(action, "web"),
    )
    entries, create = [], Document.__init__

    def counting(document, root):
        entries.append(len(root.findall(".//lrm_rsc_op")))
        create(document, root)

    monkeypatch.setattr(Document, "__init__", counting)
    assert preview(snapshot, order, kind_of(order)).changes
    assert entries.count(WELL.count("<lrm_rsc_op")) == 1


def test_deletion_requires_the_name_and_can_be_undone(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    shown = browser.post("/api/v1/previews", json={"action": "resource.delete", "name": "web"}, headers=HERE).json()
    assert "web is stopped on n1" in shown["preview"]["interrupts"]
    assert shown["preview"]["confirm"] == "web"
    agreement = {"expect": shown["expect"]}
    refused = browser.post("/api/v1/actions", json=agreement, headers=HERE)
    assert (refused.status_code, "'web'" in refused.json()["title"]) == (403, True)
    job = browser.post("/api/v1/actions", json=agreement | {"confirm": "web"}, headers=HERE).json()
    while (job := browser.get(f"/api/v1/jobs/{job['id']}").json())["state"] == "working":
        pass
    assert '<primitive id="web"' not in (tmp_path / "cib.xml").read_text()
    assert job["written"]
    back = browser.post("/api/v1/previews", json=job["back"], headers=HERE).json()
    job = browser.post("/api/v1/actions", json={"expect": back["expect"]}, headers=HERE).json()
    while browser.get(f"/api/v1/jobs/{job['id']}").json()["state"] == "working":
        pass
    assert 'first="web" then="job"' in (tmp_path / "cib.xml").read_text()


def test_several_resources_can_be_selected(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    page = browser.get("/act?action=resource.stop").text
    assert page.count('type="checkbox" name="name"') == 3
    told = browser.get("/act?action=resource.stop&name=web&name=job").text
    assert "crm resource stop web job" in told
    assert browser.get("/act?action=resource.move&name=web&name=job&node=n2").status_code == 400


def test_a_file_offers_no_live_only_actions(tmp_path: Path) -> None:
    page = Browser(tmp_path / "cib.xml", LOST).get("/").text
    assert "crm node clearstate n2" in page
    assert "node.confirm-off" not in page
