"""The console gives the verdict, preview and result of the shell, and applies only what its preview has shown."""

from __future__ import annotations

import io
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx2
import pytest

from cib.values.validation_reports import Report
from crmd.messages import Failed
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from lab.namespaces.waiting import wait_for
from manage.cib_backend import FileBackend
from manage.frontend.actions import action_queue
from manage.state.simulation.editable_status import StatusCopy
from tests.unit.console import deeds
from tests.unit.console.clusters import WELL, cluster, node, operation
from tests.unit.console.drafting import Editor
from tests.unit.console.served import Served, served
from tests.unit.console.test_draft_api import Program
from tests.unit.console.test_pages import words
from tests.unit.crmsh.shell import run

SEE, APPLY = "Preview", "Apply"


def configured(path: Path, *lines: str, document: str = WELL) -> str:
    """Write a CIB that has the given objects, and in which the cluster is idle."""
    path.write_text(document)
    assert not run(path, "configure", *lines, "commit", force=True).failed
    status = StatusCopy("the cluster", path.read_bytes())
    status.run_transition()
    path.write_bytes(status.document)
    return path.read_text()


def plan_of_shell(path: Path, line: str) -> list[str]:
    session = ShellSession(FileBackend(str(path)), dry_run=True, display="plain", out_stream=io.StringIO())
    session.path = [LEVEL]
    run_line(session, line)
    output = session.out_stream.getvalue()
    return [each for each in output.splitlines() if each.startswith("will ") or " will stay down" in each]


class Client:
    """An API client of a console that is connected to a mock controller."""

    def __init__(self, console: Served, http: httpx2.Client) -> None:
        self.controller = console.here.controller
        self.http = http

    def draft(self, lines: str) -> tuple[str, dict[str, Any]]:
        """Create a draft, and return its address and its preview."""
        address = self.http.post("/api/v1/drafts", content=lines).headers["location"]
        return address, self.http.get(f"{address}/effects").json()

    def finished(self, answer: httpx2.Response) -> dict[str, Any]:
        address = f"/api/v1/jobs/{answer.json()['id']}"
        wait_for("the job has ended", lambda: self.http.get(address).json()["state"] != "working")
        return self.http.get(address).json()


@pytest.fixture
def client(tmp_path: Path) -> Iterator[Client]:
    document = configured(tmp_path / "cib.xml", "primitive vip ocf:pacekeeper:IPaddr2 params ip=192.0.2.7")
    with (
        served(tmp_path, document) as console,
        httpx2.Client(base_url=console.address, headers={"origin": console.address}, timeout=100) as http,
    ):
        entered = http.get(console.way_in())
        http.headers["cookie"] = entered.headers["set-cookie"].partition(";")[0]
        yield Client(console, http)


def test_an_invalid_address_of_a_running_resource_is_an_error(client: Client) -> None:
    address, shown = client.draft("primitive vip ocf:pacekeeper:IPaddr2 params ip=192.0.2.998")
    assert any("192.0.2.998" in each for each in shown["preview"]["errors"])
    problems = client.http.get(f"{address}/problems").json()["problems"]
    assert (problems[0]["object"], problems[0]["severity"]) == ("vip", "error")
    assert "Apply despite errors" in client.http.get(address.removeprefix("/api/v1")).text
    assert client.http.post(f"{address}/commit", json={"expect": shown["expect"]}).status_code == 422
    assert "192.0.2.998" not in client.controller.document
    client.finished(client.http.post(f"{address}/commit", json={"expect": shown["expect"], "force": True}))
    assert "192.0.2.998" in client.controller.document


def test_an_invalid_address_of_a_new_resource_is_a_warning(client: Client) -> None:
    address, shown = client.draft("primitive new ocf:pacekeeper:IPaddr2 params ip=192.0.2.998")
    problems = client.http.get(f"{address}/problems").json()["problems"]
    assert [each["severity"] for each in problems if "192.0.2.998" in each["text"]] == ["warning"]
    assert shown["preview"]["errors"] == []


def test_an_error_that_only_the_cluster_finds_is_shown_before_it_is_overridden(
    client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    error = Report("sbd.timeout", "error", "the timeout is too short", "primitive", "power")
    monkeypatch.setattr("manage.configuration.checks.resources_check.check_sbd", lambda copy, backend: [error])
    address, shown = client.draft("primitive web Dummy meta priority=7")
    job = client.finished(client.http.post(f"{address}/commit", json={"expect": shown["expect"]}))
    assert (job["state"], client.controller.writers) == ("failed", [])
    page = words(client.http.get(address.removeprefix("/api/v1")).text)
    assert "the timeout is too short Apply despite errors" in page
    consent = {"expect": client.http.get(f"{address}/effects").json()["expect"], "force": True}
    assert client.finished(client.http.post(f"{address}/commit", json=consent))["state"] == "done"


@pytest.mark.parametrize("way", ["draft", "action"])
def test_a_running_resource_is_stopped_before_its_removal(client: Client, way: str) -> None:
    if way == "draft":
        address, _ = client.draft("")
        client.http.delete(f"{address}/objects/web")
        shown = client.http.get(f"{address}/effects").json()
    else:
        shown = client.http.post("/api/v1/previews", json={"action": "resource.delete", "name": "web"}).json()
    assert "web is stopped on n1" in shown["preview"]["interrupts"]
    consent = {"expect": shown["expect"], "confirm": "web"}
    job = client.finished(client.http.post("/api/v1/actions", json=consent))
    assert job["state"] == "done", job
    assert "stopping web before the removal" in job["told"]
    stopped = client.controller.former[-1]
    assert 'id="job-last"' in stopped
    assert 'operation_key="web_stop_0"' in stopped
    assert '<primitive id="web"' not in client.controller.document


def test_nothing_is_stopped_if_the_cluster_would_reject_the_removal(
    client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    shown = client.http.post("/api/v1/previews", json={"action": "resource.delete", "name": "web"}).json()
    monkeypatch.setattr(deeds, "answer", lambda _, request: Failed(request.id, 4, "ACLs do not allow the deletion"))
    job = client.finished(client.http.post("/api/v1/actions", json={"expect": shown["expect"], "confirm": "web"}))
    assert (job["told"][-1], client.controller.writers) == ("ACLs do not allow the deletion", [])


def test_the_preview_follows_a_corrected_resource_until_the_cluster_is_idle(tmp_path: Path) -> None:
    failed = operation("web", "start", 6) + operation("web", "stop")
    status = node(1, ("power", operation("power", "start")), ("web", failed), failed="web") + node(2)
    lines = ("delete job-last", "location pin web -inf: n2", "location home job 500: n1", "colocation c -inf: job web")
    path = tmp_path / "cib.xml"
    document = configured(path, *lines, document=cluster(status))
    program = Program(path)
    path.write_text(document)
    here = f"drafts/{program.asks('POST', 'drafts', 'primitive web Dummy params state=/run/web', 201)['id']}"
    preview = program.asks("GET", f"{here}/effects")["preview"]
    assert preview["interrupts"] == ["job is down while it moves from n1 to n2"]
    assert preview["plan"] == plan_of_shell(path, "resource param web set state /run/web")


def test_a_preview_names_first_what_stays_down_and_lists_every_interruption(tmp_path: Path) -> None:
    path = tmp_path / "cib.xml"
    many = [line for n in range(25) for line in (f"primitive r{n} Dummy", f"location l{n} r{n} 500: n1")]
    editor = Editor(path, configured(path, *many, "primitive zz Dummy", "location pin zz -inf: n2"))
    for address in ("/act?action=node.standby&name=n1", "/patching/n1"):
        told = editor.opens(address)
        assert told.index("zz will stay down") < told.index("is down while it moves")
        assert all(f"r{n} is down while it moves" in told for n in range(25))


def test_a_ban_and_a_move_are_previewed_in_the_future_tense(tmp_path: Path) -> None:
    editor = Editor(tmp_path / "cib.xml", WELL)
    told = editor.opens("/act?action=resource.ban&name=web&node=n2")
    assert "web will not run on n2 until you clear its constraints" in told
    assert "created" not in told
    editor.presses("Ban web from n2")
    told = editor.opens("/act?action=resource.move&name=web&node=n2")
    assert "The move lifts the ban of web from n2" in told
    assert "created" not in told


def test_a_deletion_is_confirmed_again_if_it_would_delete_more(tmp_path: Path) -> None:
    editor = Editor(tmp_path / "cib.xml", WELL)
    editor.opens("/act?action=resource.delete&name=job")
    run(editor.path, "configure location late job 5: n2")
    told = editor.presses("Delete job", confirm="job")
    assert "The configuration has changed since the previous preview" in told
    assert "-location late job 5: n2" in told
    assert 'id="late"' in editor.path.read_text()
    assert editor.presses("Delete job", confirm="job").startswith("Done")


@pytest.mark.parametrize(
    ("line", "state"), [("configure location late job 5: n2", "done"), ("configure order late web mail", "failed")]
)
def test_a_change_just_before_the_commit_is_checked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, line: str, state: str
) -> None:
    path = tmp_path / "cib.xml"
    document = configured(path, "primitive mail Dummy")
    program = Program(path)
    path.write_text(document)
    run_job = action_queue.run_job

    def run_job_late(*arguments: Any) -> None:
        assert not run(path, line).failed
        run_job(*arguments)

    monkeypatch.setattr(action_queue, "run_job", run_job_late)
    here = f"drafts/{program.asks('POST', 'drafts', 'primitive web Dummy meta target-role=Stopped', 201)['id']}"
    consent = json.dumps({"expect": program.asks("GET", f"{here}/effects")["expect"]})
    assert program.settled(program.asks("POST", f"{here}/commit", consent))["state"] == state
    assert 'id="late"' in path.read_text()
    assert ('value="Stopped"' in path.read_text()) == (state == "done")


def test_a_failed_cleanup_offers_no_undo(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.frontend.actions.execution._await_verdict", lambda _, job: job.mishaps.append("failed"))
    shown = client.http.post("/api/v1/previews", json={"action": "resource.cleanup", "name": "web"}).json()
    job = client.finished(client.http.post("/api/v1/actions", json={"expect": shown["expect"]}))
    page = words(client.http.get(f"/jobs/{job['id']}").text)
    assert "The request remains in effect." in page
    assert "undo" not in page.lower()
