"""The permissions of the predefined roles, and previews of access changes."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from cib.access.acls import Subject
from cib.document import Document
from console.view_models.users_and_roles import TrialAs, permitted_tasks
from ipc.tool_error import Failure
from manage.access.acl_roles import role_of
from manage.frontend.actions import catalogue
from manage.frontend.actions.acl_actions import KINDS
from manage.frontend.actions.catalogue import Order
from manage.frontend.actions.definitions import needs_cluster
from manage.frontend.actions.dry_run import MemoryBackend
from manage.frontend.view_models.permitted_actions import OPERATING
from tests.unit.console.clusters import WELL
from tests.unit.console.living import HOST, house, user_line
from tests.unit.console.test_live import done

ALICE = Subject("alice")
ALICE_LINE = user_line("alice", "a")
FROM_HERE = {"origin": HOST}
ALL = {
    "read the whole CIB",
    "start, stop and restart resources",
    "clean up failures",
    "move resources",
    "put nodes in standby and bring them online",
    "fence nodes and confirm them as powered off",
    "change the configuration",
    "manage ACLs",
}


def ordered(trial: MemoryBackend, action: str, name: str = "alice") -> list[str]:
    """What is told while an order is carried out."""
    told: list[str] = []
    KINDS[action].work(trial, Order(action, name), told.append)
    return told


@pytest.mark.parametrize(
    ("role", "allowed"),
    [
        ("none", set()),
        ("look", {"read the whole CIB"}),
        (
            "operate",
            ALL - {"fence nodes and confirm them as powered off", "change the configuration", "manage ACLs"},
        ),
        ("all", ALL),
    ],
)
def test_a_role_allows_exactly_its_tasks(role: str, allowed: set[str]) -> None:
    trial = MemoryBackend(Document.from_bytes(WELL.encode()))
    ordered(trial, "access.operate")
    ordered(trial, f"access.{role}")
    found = permitted_tasks(trial.document, ALICE)
    assert {deed.words for deed in found} == ALL
    assert {deed.words for deed in found if deed.allowed} == allowed
    assert role_of(trial.document, ALICE) == {"none": "nothing"}.get(role, role)


def test_operators_can_run_routine_actions() -> None:
    trial = MemoryBackend(Document.from_bytes(WELL.encode()))
    ordered(trial, "access.operate")
    ordered(trial, "cluster.access-lists", "")
    document = trial.document
    for order in (
        Order("resource.stop", "web"),
        Order("resource.start", "web"),
        Order("resource.move", "web", "n2"),
        Order("resource.clear", "web"),
        Order("resource.restart", "web"),
        Order("node.standby", "n1"),
        Order("node.online", "n1"),
    ):
        own = TrialAs(document, ALICE)
        catalogue.KINDS[order.action].work(own, order, lambda told: None)
        document = own.document
    assert b"cli-ban-web-on-all-nodes" in document.to_bytes()
    for order in (Order("resource.unmanage", "web"), Order("resource.delete", "web"), Order("cluster.maintenance")):
        with pytest.raises(Failure, match="the ACLs do not allow user alice"):
            catalogue.KINDS[order.action].work(TrialAs(document, ALICE), order, lambda told: None)


NAMES = {"resource": "web", "node": "n1", "access": "alice", "cluster": ""}
WRITTEN = [
    name for name, kind in catalogue.KINDS.items() if not needs_cluster(kind) and name.partition(".")[0] in NAMES
]
"""Orders that only write into the configuration."""


@pytest.mark.parametrize("action", WRITTEN)
def test_operators_are_offered_only_permitted_actions(action: str) -> None:
    document = Document.from_bytes(cluster_with("operate").encode())
    kind, order = catalogue.KINDS[action], Order(action, NAMES[action.partition(".")[0]])
    own, refusal = TrialAs(document, ALICE), ""
    try:
        kind.work(own, order, lambda told: None)
    except Failure as error:
        refusal = str(error)
    if action in OPERATING:
        assert "ACL" not in refusal
    else:
        assert own.document.version == document.version


def test_enabling_acls_previews_each_users_permissions() -> None:
    trial = MemoryBackend(Document.from_bytes(WELL.encode()))
    assert ordered(trial, "access.look") == ["alice has read-only access."]
    told = ordered(trial, "access.all")
    assert told[:2] == [
        "alice has full access.",
        "Previous permissions: alice has read-only access.",
    ]
    told = ordered(trial, "cluster.access-lists", "")
    assert told[0] == "alice has full access."
    assert told[1].startswith("All other users will lose all access, possibly including you")
    assert len(ordered(trial, "access.look")) == 2
    assert "run any agent as root" in ordered(trial, "cluster.no-access-lists", "")[0]


def test_removing_roles_from_an_unknown_user_fails() -> None:
    trial = MemoryBackend(Document.from_bytes(WELL.encode()))
    ordered(trial, "cluster.access-lists", "")
    before = trial.document.to_bytes()
    for name in ("bob", "web"):
        with pytest.raises(Failure, match="has no ACL entry"):
            ordered(trial, "access.none", name)
    assert trial.document.to_bytes() == before


def cluster_with(role: str) -> str:
    """One in which alice has a role, and lists hold."""
    trial = MemoryBackend(Document.from_bytes(WELL.encode()))
    ordered(trial, f"access.{role}")
    ordered(trial, "cluster.access-lists", "")
    return trial.document.to_bytes().decode()


def test_read_only_users_have_no_buttons_and_are_rejected(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, cluster_with("look"), ALICE_LINE) as here, here.browser() as browser:
            await browser.post("/login", data={"user": "alice", "password": "a"}, headers=FROM_HERE)
            for address in (
                "/",
                "/resources",
                "/resources/web",
                "/nodes",
                "/nodes/n1",
                "/access",
                "/access/users/alice",
            ):
                page = await browser.get(address)
                assert (page.status_code, 'href="/act' in page.text) == (200, False), address
            for order in ({"action": "resource.stop", "name": "web"}, {"action": "cluster.maintenance"}):
                answer = await browser.post("/api/v1/previews", json=order, headers=FROM_HERE)
                assert (answer.status_code, "your ACL" in answer.json()["title"]) == (403, True)
            assert (await browser.get("/act?action=resource.stop&name=web")).status_code == 403
            assert here.controller.writers == []

    asyncio.run(play())


def test_operators_can_stop_but_not_configure(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, cluster_with("operate"), ALICE_LINE) as here, here.browser() as browser:
            await browser.post("/login", data={"user": "alice", "password": "a"}, headers=FROM_HERE)
            page = (await browser.get("/resources/web")).text
            assert ("action=resource.stop" in page, "action=resource.unmanage" in page) == (True, False)
            assert "Done: Stop web" in await done(browser, "action=resource.stop&name=web")
            told = await done(browser, "action=cluster.maintenance")
            assert "the ACLs do not allow user alice" in told
            assert here.controller.writers == ["alice"]

    asyncio.run(play())
