"""The REST API for the configuration and drafts, in JSON, crm syntax and XML."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.unit.console.browsing import HOST, Browser
from tests.unit.console.clusters import SECRET, WELL
from tests.unit.crmsh.shell import run

HERE = {"origin": f"http://{HOST}"}
API = "/api/v1"


class Program:
    """Sends requests, and has what came."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.browser = Browser(path, WELL)

    def asks(self, method: str, address: str, content: str = "", status: int = 200, **headers: str) -> Any:
        """The answer; it has to have this status."""
        given = {name.replace("_", "-"): value for name, value in headers.items()}
        answer = self.browser.request(method, f"{API}/{address}", content=content, headers={**HERE, **given})
        assert answer.status_code == status, answer.text
        self.etag = answer.headers.get("etag", "")
        return answer.json() if "json" in answer.headers.get("content-type", "") else answer.text

    def settled(self, job: dict[str, Any]) -> dict[str, Any]:
        """The job once it is over."""
        while job["state"] == "working":
            job = self.asks("GET", f"jobs/{job['id']}")
        return job


@pytest.fixture
def program(tmp_path: Path) -> Program:
    return Program(tmp_path / "cib.xml")


def test_configuration_formats_are_negotiated_and_mask_secrets(program: Program) -> None:
    found = program.asks("GET", "configuration")
    assert program.etag == '"0.5"'
    assert [each["id"] for each in found["objects"] if each["kind"] == "primitive"] == ["job", "power", "web"]
    program.asks("GET", "configuration", status=304, if_none_match='"0.5"')
    power = program.asks("GET", "configuration/power")
    assert power["params"] == {"password": "******", "pcmk_host_list": "n1 n2", "ip": "pdu"}
    assert program.asks("GET", "configuration/web", accept="text/x-crm") == "primitive web Dummy\n"
    for kind in ("application/xml", "text/x-crm", "application/json"):
        for address in ("configuration", "configuration/power"):
            assert SECRET not in str(program.asks("GET", address, accept=kind))
    assert "did you mean 'web'?" in program.asks("GET", "configuration/wbe", status=404)["title"]


def test_agents_and_wizards_are_listed(program: Program) -> None:
    assert "IPaddr2" in program.asks("GET", "agents")["agents"]
    agent = program.asks("GET", "agents/ocf:heartbeat:IPaddr2")
    assert agent["parameters"][0]["name"] == "ip"
    program.asks("GET", "agents/Nonesuch", status=404)
    assert "apache" in [each["name"] for each in program.asks("GET", "wizards")["wizards"]]
    assert program.asks("GET", "wizards/apache")["steps"][0]["parameters"][0]["name"] == "id"
    program.asks("GET", "wizards/nonesuch", status=404)


def test_a_draft_is_created_edited_previewed_and_applied_once(program: Program) -> None:
    line = "primitive vip IPaddr2 params ip=192.0.2.7"
    draft = program.asks("POST", "drafts", line, 201, idempotency_key="1")
    assert program.asks("POST", "drafts", line, 201, idempotency_key="1")["id"] == draft["id"]
    here = f"drafts/{draft['id']}"
    program.asks("PUT", f"{here}/objects/web", '{"meta.priority": "7"}', content_type="application/json")
    program.asks("PUT", f"{here}/objects/job", "primitive job Stateful", content_type="text/x-crm")
    assert "Stateful" in program.asks("GET", f"{here}/objects/job", accept="text/x-crm", if_none_match='"0.5"')
    xml = program.asks("GET", f"{here}/objects/job-last", accept="application/xml")
    assert "rsc_order" in xml
    program.asks("DELETE", f"{here}/objects/job-last")
    program.asks("POST", f"{here}/undo")
    told = program.asks("POST", f"{here}/lines", "group site vip web")
    assert told["names"] == ["site", "job", "vip", "web"] or set(told["names"]) == {"site", "job", "vip", "web"}
    assert {each["change"] for each in program.asks("GET", f"{here}/changes")["objects"]} == {"new", "changed"}
    assert [each for each in program.asks("GET", f"{here}/problems")["problems"] if each["severity"] == "error"] == []
    shown = program.asks("GET", f"{here}/effects")
    assert "start vip on n1" in shown["preview"]["will"]
    agreed = f'{{"expect": "{shown["expect"]}"}}'
    assert 'is now "0.5"' in program.asks("POST", f"{here}/commit", agreed, 412, if_match='"0.4"')["title"]
    assert program.path.read_text() == WELL
    jobs = [program.asks("POST", f"{here}/commit", agreed, if_match='"0.5"') for _ in range(2)]
    assert program.settled(jobs[0])["state"] == "done"
    assert jobs[0]["id"] == jobs[1]["id"]
    text = run(program.path, "configure show").out
    assert all(part in text for part in ("group site vip web", "priority=7", "primitive job Stateful", "job-last"))
    program.asks("DELETE", here, status=204)
    program.asks("GET", here, status=404)


@pytest.mark.parametrize(
    ("method", "address", "content", "kind", "status", "says"),
    [
        ("POST", "lines", "primitve x Dummy", "text/x-crm", 422, "has syntax errors"),
        ("POST", "lines", "group g nobody", "text/x-crm", 422, "nobody"),
        ("PUT", "objects/web", "<primitive", "application/xml", 422, "nvalid XML"),
        ("PUT", "objects/web", "{}", "text/html", 415, "expected one of"),
        ("PUT", "objects/web", "[1]", "application/json", 400, "nvalid request body"),
        ("PUT", "objects/wbe", "{}", "application/json", 404, "did you mean 'web'"),
        ("DELETE", "objects/wbe", "", "", 422, "did you mean 'web'"),
        ("POST", "decide", '{"name": "web", "whose": "mine"}', "", 422, "no longer has a conflict"),
        ("POST", "commit", '{"expect": "x"}', "", 400, "is not valid for this console"),
        ("GET", "effects", "", "", 400, "does not differ"),
    ],
)
def test_invalid_requests_change_nothing(
    program: Program, method: str, address: str, content: str, kind: str, status: int, says: str
) -> None:
    here = f"drafts/{program.asks('POST', 'drafts', status=201)['id']}"
    answer = program.asks(method, f"{here}/{address}", content, status, content_type=kind)
    assert says.lower() in str(answer).lower()
    assert program.asks("GET", here)["names"] == []


def test_validation_errors_name_their_object(program: Program) -> None:
    draft = program.asks("POST", "drafts", "order first web nobody", 201)
    here = f"drafts/{draft['id']}"
    errors = [each for each in program.asks("GET", f"{here}/problems")["problems"] if each["severity"] == "error"]
    assert [each["object"] for each in errors] == ["first"]
    assert "refers to 'nobody', which does not exist" in program.asks("GET", f"{here}/effects", status=422)["detail"]


def test_cross_origin_writes_are_rejected(program: Program) -> None:
    for method, address in (("POST", "drafts"), ("PUT", "drafts/x/objects/web"), ("DELETE", "drafts/x")):
        program.asks(method, address, "primitive x Dummy", 403, origin="https://shop.example")
