"""Corosync's tools tell of this cluster what `pcs` and monitoring look for."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from crmsh.tools import corosync_cfgtool, corosync_cmapctl, corosync_quorumtool
from heartbeat.messages import NO_QUORUM, LinkStatus, Member, Quorum, Status, View

STATUS = Status(
    node="n1",
    pid=1,
    generation=1,
    state="running",
    view=View(7, "n1", (Member("n1", 1), Member("n2", 1))),
    quorum=Quorum(quorate=True, basis="majority", votes=2, expected=3, config_writes=True),
    links=(LinkStatus("bcast eth0", ("n2",)), LinkStatus("ucast eth1 10.1.0.2", ()), LinkStatus("ping 10.0.0.9", ())),
    processes=(),
)
INTERFACES = [SimpleNamespace(device="eth0", address="10.0.0.1"), SimpleNamespace(device="eth1", address="10.1.0.1")]


def told(monkeypatch: pytest.MonkeyPatch, status: Status | None) -> None:
    for tool in (corosync_cfgtool, corosync_cmapctl, corosync_quorumtool):
        monkeypatch.setattr(tool, "ask_heartbeat", lambda _refused: status)
        monkeypatch.setattr(tool, "node_ids", lambda: {"n2": "10", "n1": "2", "n3": "3"})
    monkeypatch.setattr("host.health.links.interfaces", lambda: INTERFACES)


def test_quorum_and_members(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    told(monkeypatch, STATUS)
    assert corosync_quorumtool.main(["-p"]) == 0
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    for line in ("Node ID: 2", "Ring ID: 2.7", "Quorate: Yes", "Expected votes: 3", "Total votes: 2", "Quorum: 2"):
        assert line in lines
    assert lines[-3:] == ["Nodeid Votes Qdevice Name", "2 1 NR n1 (local)", "10 1 NR n2"]
    assert corosync_quorumtool.main(["-l", "-o", "n"]) == 0
    assert "Quorate" not in capsys.readouterr().out

    told(monkeypatch, replace(STATUS, quorum=NO_QUORUM))
    assert corosync_quorumtool.main(["-s"]) == 2
    assert "Activity blocked" in capsys.readouterr().out
    assert corosync_quorumtool.main(["-p"]) == 1, "pcs takes any other code for an error"


def test_links(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    told(monkeypatch, STATUS)
    assert corosync_cfgtool.main(["-s"]) == 1
    assert capsys.readouterr().out == (
        "Local node ID 2\n"
        "RING ID 0\n\tid \t= 10.0.0.1\n\tstatus \t= ring 0 active with no faults\n"
        "RING ID 1\n\tid \t= 10.1.0.1\n\tstatus \t= ring 1 FAULTY: nothing is heard of n2\n"
    )


def test_nodes_by_their_keys(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    told(monkeypatch, STATUS)
    assert corosync_cmapctl.main(["runtime.members."]) == 0
    assert capsys.readouterr().out == (
        "runtime.members.10.status (str) = joined\n"
        "runtime.members.2.status (str) = joined\n"
        "runtime.members.3.status (str) = left\n"
    )
    assert corosync_cmapctl.main(["-g", "nodelist.node.1.nodeid"]) == 0
    assert capsys.readouterr().out == "nodelist.node.1.nodeid (u32) = 2\n"
    assert corosync_cmapctl.main(["-g", "totem.token"]) == 1


def test_a_node_that_does_not_run(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    told(monkeypatch, None)
    assert (corosync_quorumtool.main(["-s"]), corosync_cfgtool.main(["-s"])) == (1, 1)
    assert "heartbeat does not run" in capsys.readouterr().err
