"""The Corosync-compatible tools print the output that `pcs` and monitoring systems expect."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from crmsh.tools import corosync_cfgtool, corosync_cmapctl, corosync_cpgtool, corosync_emulation, corosync_quorumtool
from heartbeat.messages import NO_QUORUM, LinkStatus, Member, Quorum, Status, View

STATUS = Status(
    node="n1",
    pid=1,
    generation=1,
    state="running",
    view=View(7, "n1", (Member("n1", 1), Member("n2", 1))),
    quorum=Quorum(quorate=True, basis="majority", votes=2, expected=3, config_writes=True),
    links=(
        LinkStatus("bcast eth0", ("n2",), addresses=(("n1", "10.0.0.11"), ("n2", "10.0.0.2"))),
        LinkStatus("ucast eth1 10.1.0.2", (), addresses=(("n1", "10.1.0.1"), ("n2", "10.1.0.2"))),
        LinkStatus("ping 10.0.0.9", ()),
    ),
    processes=(),
    deadtime_ms=3000,
)
INTERFACES = [SimpleNamespace(device="eth0", address="10.0.0.1"), SimpleNamespace(device="eth1", address="10.1.0.1")]


def told(monkeypatch: pytest.MonkeyPatch, status: Status | None) -> None:
    monkeypatch.setattr(corosync_emulation, "ask_heartbeat", lambda _refused: status)
    monkeypatch.setattr(corosync_emulation, "_configured", lambda: ({"n2": "10", "n1": "2", "n3": "3"}, "shop"))
    monkeypatch.setattr("manage.health.node_checks.link_status.interfaces", lambda: INTERFACES)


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
        "RING ID 1\n\tid \t= 10.1.0.1\n\tstatus \t= ring 1 FAULTY: no heartbeats from n2\n"
    )


def test_cmap_keys_list_the_nodes(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    told(monkeypatch, STATUS)
    assert corosync_cmapctl.main(["runtime.members."]) == 0
    assert capsys.readouterr().out == (
        "runtime.members.10.ip (str) = r(0) ip(10.0.0.2) r(1) ip(10.1.0.2) \n"
        "runtime.members.10.status (str) = joined\n"
        "runtime.members.2.ip (str) = r(0) ip(10.0.0.11) r(1) ip(10.1.0.1) \n"
        "runtime.members.2.status (str) = joined\n"
        "runtime.members.3.status (str) = left\n"
    )
    assert corosync_cmapctl.main(["-g", "nodelist.node.1.nodeid"]) == 0
    assert capsys.readouterr().out == "nodelist.node.1.nodeid (u32) = 2\n"
    assert corosync_cmapctl.main(["-g", "totem.join"]) == 1
    assert "CS_ERR_NOT_EXIST" in capsys.readouterr().err


def test_stopped_node_is_reported(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    told(monkeypatch, None)
    assert (corosync_quorumtool.main(["-s"]), corosync_cfgtool.main(["-s"])) == (1, 1)
    assert "heartbeat is not running" in capsys.readouterr().err


TOOLS = {"cfg": corosync_cfgtool, "cmap": corosync_cmapctl, "cpg": corosync_cpgtool, "quorum": corosync_quorumtool}


@pytest.mark.parametrize(
    ("line", "code", "said"),
    [
        ("cfg -n", 0, "nodeid: 10 reachable LINK: 0 udp (10.0.0.11->10.0.0.2) enabled connected "
                      "LINK: 1 udp (10.1.0.1->10.1.0.2) enabled"),
        ("cfg -s -i 0", 0, "ring 0 active with no faults"),
        ("cfg -s -i 10.1.0.1", 1, "ring 1 FAULTY: no heartbeats from n2"),
        ("cfg -s -i 2", 1, "there is no link '2'; available links: 0 (10.0.0.1), 1 (10.1.0.1)"),
        ("cfg -a 10", 0, "10.0.0.2 10.1.0.2"),
        ("cfg -a 3", 1, "the address of n3 is not known: no heartbeat was received from it since this node started"),
        ("cfg -L", 0, ""),
        ("cfg -k 10", 3, "use 'stonith_admin --reboot NODE'"),
        ("quorum -l -i", 0, "2 1 10.0.0.11 (local) 10 1 10.0.0.2"),
        ("quorum -l -i -a -o a", 0, "10 1 10.0.0.2,10.1.0.2 2 1 10.0.0.11,10.1.0.1 (local)"),
        ("quorum -e 3", 0, ""),
        ("quorum -e 1", 3, "run 'crm cluster remove NODE'"),
        ("quorum -e many", 1, "'many' is not a valid number of votes"),
        ("quorum -v 1 -n 10", 0, ""),
        ("quorum -v 2", 3, "each node has one vote"),
        ("quorum -v 1 -n 4", 1, "no node has the id '4'; known ids: 10, 2, 3"),
        ("cpg", 0, "pacekeeper 1 2 (10.0.0.11 10.1.0.1) 0 10 (10.0.0.2 10.1.0.2)"),
        ("cpg -d ,", 0, "GRP_NAME,PID,NODEID pacekeeper,1,2 pacekeeper,0,10"),
        ("cmap -q -g runtime.config.totem.token runtime.votequorum.this_node_id", 0, "3000 2"),
        ("cmap totem.cluster_name", 0, "totem.cluster_name (str) = shop"),
        ("cmap nodelist.local", 0, "nodelist.local_node_pos (u32) = 1"),
        ("cmap stats.", 1, ""),
        ("cmap -s totem.token u32 5", 3, "use 'crm' to configure this cluster"),
    ],
)  # fmt: skip
def test_each_option_gives_a_result_or_an_error(line, code, said, monkeypatch, capsys) -> None:
    told(monkeypatch, STATUS)
    tool, *words = line.split()
    assert TOOLS[tool].main(words) == code
    assert " ".join("".join(capsys.readouterr()).split()).endswith(said)


@pytest.mark.parametrize(("votes", "expected", "waits"), [(1, 2, 1), (2, 3, 1), (1, 3, 0)])
def test_wait_for_all_status_is_set_only_if_the_votes_would_suffice(
    votes, expected, waits, monkeypatch, capsys
) -> None:
    told(monkeypatch, replace(STATUS, quorum=replace(NO_QUORUM, votes=votes, expected=expected, why="n3 is absent")))
    monkeypatch.setattr(corosync_cmapctl, "_UNBLOCK_S", 0)
    assert corosync_cmapctl.main(["-q", "-g", "runtime.votequorum.wait_for_all_status"]) == 0
    assert capsys.readouterr().out == f"{waits}\n"
    assert corosync_cmapctl.main(["-s", "quorum.cancel_wait_for_all", "u8", "1"]) == waits


def test_monitor_mode_prints_membership_changes(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    alone = replace(STATUS, view=View(8, "n1", (Member("n1", 1),)))
    told(monkeypatch, STATUS)
    monkeypatch.setattr(corosync_emulation, "POLL_S", 0)
    answers = iter((STATUS, STATUS, alone, None) * 2)
    monkeypatch.setattr(corosync_emulation, "ask_heartbeat", lambda _refused: next(answers))
    assert corosync_cmapctl.main(["-T", "runtime.members."]) == 1
    assert capsys.readouterr().out == "modify> runtime.members.10.status (str) = left\n"
    assert corosync_quorumtool.main(["-m"]) == 1
    assert [line.split()[-1] for line in capsys.readouterr().out.splitlines() if "Ring ID" in line] == ["2.7", "2.8"]
