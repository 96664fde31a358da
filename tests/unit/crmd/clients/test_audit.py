"""The audit log has one line per change, and omits queries and secrets."""

import asyncio

import pytest

from cib.requests import Request
from crmd.messages import (
    ApplyCib,
    CibApplied,
    CleanupResource,
    ClientReply,
    ClientRequest,
    ConfirmFenced,
    Done,
    Failed,
    Fence,
    FenceHistory,
    QueryCib,
    UpdateAttribute,
    WaitIdle,
)
from crmd.request_origin import Requester, one_line, program_name
from crmd.serving.audit import begun, ended, is_lasting, summarise
from ipc.log import rate_limit
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Note, render

ANNA = Requester("anna", 1000, "crm", 1234)
APPLIED = CibApplied(1, (0, 7, 0), 2, 2)


def told(request: ClientRequest, reply: ClientReply, asker: Requester = ANNA) -> str:
    note = ended(summarise(request), reply, asker, "n1", lasting=is_lasting(request))
    return render(note) if note is not None else ""


def test_requester_is_described_by_program_user_and_endpoint() -> None:
    assert ANNA.describe("n1") == "crm.1234 (anna on n1)"
    acting = Requester("root", 0, "cibadmin", 7, acts_for="bob")
    assert acting.describe("n1") == "cibadmin.7 (root for bob on n1)"
    remote = Requester("anna", -1, "crm_mon", address="192.0.2.7")
    assert remote.describe("n1") == "crm_mon (anna from 192.0.2.7 via n1)"
    assert remote.fields == {"user": "anna", "door": "remote port", "address": "192.0.2.7", "program": "crm_mon"}


MOVE = ApplyCib(1, (Request("create", "constraints", xml=b'<rsc_location id="cli-prefer-a" rsc="a" node="n2"/>'),))


DONE = "notice: done for crm.1234 (anna on n1): "
REFUSED = "notice: crm.1234 (anna on n1) may not "


@pytest.mark.parametrize(
    ("request_", "reply", "expected"),
    [
        (MOVE, APPLIED, f"{DONE}change the CIB: create rsc_location cli-prefer-a "),
        (CleanupResource(1, "a"), Done(1), f"{DONE}clean up failures of a on all nodes "),
        (Fence(1, "n2", "off"), Done(1), f"{DONE}fence n2 (off) "),
        (ConfirmFenced(1, "n2"), Failed(1, 4, "no"), f"{REFUSED}confirm that n2 is down: no "),
        (FenceHistory(1, cleanup=True), Done(1), f"{DONE}clean up the fencing history of all nodes "),
        (
            UpdateAttribute(1, "n2", "standby", "on", "forever"),
            Done(1),
            f"{DONE}set the attribute standby of n2 to on",
        ),
        (UpdateAttribute(1, "", "master-db", "5", "reboot"), Done(1), "info: done for"),
        (QueryCib(1), Failed(1, 4, "no list names anna"), f"{REFUSED}read: no list names anna"),
        (MOVE, Failed(1, 108, "it exists"), "info: crm.1234 (anna on n1) could not change"),
    ],
)
def test_changes_and_rejections_are_logged(request_: ClientRequest, reply: ClientReply, expected: str) -> None:
    line = told(request_, reply)
    assert line.startswith(expected)
    assert "user=anna door=crmd.socket uid=1000 pid=1234 program=crm" in line


def test_change_is_logged_with_the_resulting_version() -> None:
    assert told(MOVE, APPLIED).endswith(" version=0.7.0]")


@pytest.mark.parametrize("request_", [QueryCib(1), WaitIdle(1, 5), FenceHistory(1), ApplyCib(1, (Request("query"),))])
def test_queries_are_not_logged(request_: ClientRequest) -> None:
    assert told(request_, Done(1)) == told(request_, APPLIED) == ""


def test_unchanged_attribute_is_not_logged() -> None:
    assert told(UpdateAttribute(1, "", "data-status", "LATEST", "forever"), Done(1, changed=False)) == ""


def test_request_that_may_take_the_node_down_is_logged_in_advance() -> None:
    note = begun(Fence(1, "n1", "off"), summarise(Fence(1, "n1", "off")), ANNA, "n1")
    assert note is not None
    assert note.text == "crm.1234 (anna on n1) asks to fence n1 (off)"
    assert begun(MOVE, summarise(MOVE), ANNA, "n1") is None


def test_patch_is_logged_with_its_changes() -> None:
    """As the shell writes a move."""
    patch = (
        b'<diff format="2"><version/><change operation="modify" path="/cib"><change-list/></change>'
        b'<change operation="create" path="/cib/configuration/constraints" position="0">'
        b'<rsc_location id="cli-prefer-a" rsc="a"/></change>'
        b'<change operation="delete" path="/cib/configuration/resources/primitive[@id=\'b\']"/></diff>'
    )
    assert summarise(ApplyCib(1, (Request("patch", xml=patch),))).text == (
        "change the CIB: create rsc_location cli-prefer-a, delete primitive b"
    )


def test_secrets_are_not_logged() -> None:
    value = b'<nvpair id="a-ia-password" name="password" value="hunter2"/>'
    changes = (
        Request("modify", "resources", xml=value),
        Request("delete", xpath="//nvpair[@value='hunter2']"),
        Request(
            "patch", xml=b"<diff><change operation='create' path='/cib/configuration/x'>" + value + b"</change></diff>"
        ),
    )
    line = told(ApplyCib(1, changes), APPLIED)
    assert "modify nvpair a-ia-password, delete by XPath, create nvpair a-ia-password" in line
    assert "hunter2" not in line + told(UpdateAttribute(1, "n1", "db-password", "hunter2", "forever"), Done(1))


def test_log_injection_is_prevented() -> None:
    forged = UpdateAttribute(1, "n1", "x\ncritical: all is lost", "\x1b[2J", "forever")
    line = told(forged, Done(1))
    assert "\\ncritical" in line
    assert line.isprintable()
    assert one_line("a" * 300) == "a" * 200 + "…"
    assert program_name('x" user=root\n\x01') == "x__user_root__", "nor characters that XML has not"


def test_log_is_rate_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rate_limit, "PAUSE_S", 0.05)
    seen: list[Note] = []

    async def flood() -> None:
        notes = RateLimitedLog(seen.append)
        for number in range(100):
            notes.log("anna", Note("notice", "tool.refused", f"no {number}"), most=2)
        notes.log("bob", Note("notice", "tool.refused", "no, bob"))
        await asyncio.sleep(0.2)

    asyncio.run(flood())
    assert [note.text for note in seen[:3]] == ["no 0", "no 1", "no, bob"]
    assert [(note.fields["times"], note.text.endswith("most recently: no 99")) for note in seen[3:]] == [(98, True)]


def test_a_client_outside_the_pid_namespace_is_local():
    outside = Requester("root", 0, "crm", pid=0)
    assert outside.describe("n1") == "crm (root on n1)"
    assert outside.fields["door"] == "crmd.socket"
