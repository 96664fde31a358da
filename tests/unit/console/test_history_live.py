"""History on a live node respects ACLs and includes the console's journal."""

from __future__ import annotations

import asyncio
import os
import time
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.privileged import session_requests
from ipc.log.record import Note, render
from manage.frontend.actions import audit_log
from manage.frontend.actions.catalogue import Order
from manage.frontend.actions.job_records import DONE, FAILED, Job
from tests.unit.console.clusters import SECRET, WELL
from tests.unit.console.living import house, user_line
from tests.unit.console.pasts import FRAME, Node
from tests.unit.console.test_pages import words
from tests.unit.console.test_reading import HIDES, READS_ALL, limited

ALICE = user_line("alice", "open sesame")


@pytest.fixture(autouse=True)
def _zone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "UTC")


def test_history_requires_full_read_access(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(session_requests, "HOLDS_S", 0)
    written = time.strftime("%Y-%m-%d %H:%M:%S")
    (tmp_path / "ha-log").write_text(f"{written} n1 x[1] error: only for some\n")
    (tmp_path / "state/cib").mkdir(parents=True)
    for number in (5, 6):
        document = WELL.replace('epoch="5"', f'epoch="{number}"')
        (tmp_path / f"state/cib/cib-{number}.raw").write_text(document)

    async def play() -> None:
        async with house(tmp_path, limited(READS_ALL), ALICE) as here, here.browser() as browser:
            await browser.post(
                "/login", data={"user": "alice", "password": "open sesame"}, headers={"sec-fetch-site": "same-origin"}
            )
            page = words((await browser.get("/history")).text)
            assert "Only for some" in page
            assert "History from n2 is missing" in page
            assert "version 0.6" in words((await browser.get("/history/versions")).text)
            here.controller.change(limited(HIDES))
            page = words((await browser.get("/history")).text)
            assert "require read access to the whole CIB" in page
            for path in ("history", "history/log", "history/versions", "history/versions/0.6", "api/v1/report"):
                answer = await browser.get(f"/{path}")
                assert "nly for some" not in answer.text
                assert SECRET not in answer.text
                assert path == "history" or answer.status_code == 403

    asyncio.run(play())


def test_failed_actions_are_read_from_the_journal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    alpha = Node(tmp_path, "alpha")
    job = Job("7", "bob", Order("resource.stop", "web"), "Stop web", "crm resource stop web", 0, told=["no quorum"])
    notes = [
        audit_log.start_record(job, audit_log.Requester("bob", "192.0.2.9")),
        audit_log.end_record(replace(job, state=FAILED), audit_log.Requester("bob", "192.0.2.9")),
        audit_log.end_record(replace(job, state=DONE), audit_log.Requester("bob", "192.0.2.9")),
        Note("warning", "console.refused", "a login was refused", {"user": "eve", "address": "192.0.2.66"}),
    ]
    said = "".join(f"2026-03-01T10:00:0{at}.123456+0000 n1 pacekeeper[9]: {render(n)}\n" for at, n in enumerate(notes))
    (tmp_path / "said").write_text(said)
    program = tmp_path / "journalctl"
    program.write_text(f'#!/bin/sh\ncase "$*" in *"-u pacekeeper-console.service") cat {tmp_path}/said;; esac\n')
    program.chmod(0o755)
    monkeypatch.setattr("console.privileged.root_only_file_access.JOURNAL_HOLDS_S", 0)
    assert alpha.get(f"/api/v1/history?{FRAME}").json()["happenings"] == []
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    told = alpha.get(f"/api/v1/history?{FRAME}").json()["happenings"]
    assert [(one["text"], one["user"]) for one in told] == [
        ("A login as eve from 192.0.2.66 was refused", ""),
        ("'Stop web', requested by bob, failed: no quorum", "bob"),
    ]
    assert "bob requested: Stop web" in alpha.get(f"/history/log?{FRAME}").text
