"""`cl_status` has the same output and exit codes as in Heartbeat 3.0.6."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmsh.tools import cl_status
from heartbeat.messages import NO_QUORUM, LinkStatus, Member, Status, View
from ipc.files.node_directories import CONFIG_VARIABLE, RUN_VARIABLE

HA_CF = "keepalive 1\ndeadtime 5 # seconds\nbcast eth0\nping 192.0.2.1\nnode n1 n2 n3\n"
STATUS = Status(
    node="n1",
    pid=1,
    generation=1,
    state="running",
    view=View(3, "n1", (Member("n1", 1), Member("n2", 1))),
    quorum=NO_QUORUM,
    links=(LinkStatus("bcast eth0", ("n2",)), LinkStatus("ping 192.0.2.1", ("192.0.2.1",))),
    processes=(("lrmd", "running (pid 2)"), ("crmd", "restarting")),
)


@pytest.fixture(autouse=True)
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "ha.cf").write_text(HA_CF)
    monkeypatch.setenv(CONFIG_VARIABLE, str(tmp_path))
    monkeypatch.setenv(RUN_VARIABLE, str(tmp_path))


@pytest.mark.parametrize(
    ("line", "said", "code"),
    [
        ("hbstatus", "Heartbeat is running on this machine.\n", 0),
        ("listnodes", "n1\nn2\nn3\n192.0.2.1\n", 0),
        ("listnodes -p", "192.0.2.1\n", 0),
        ("listnodes -n", "n1\nn2\nn3\n", 0),
        ("nodetype 192.0.2.1", "ping\n", 0),
        ("nodestatus n2", "active\n", 0),
        ("nodestatus n3", "dead\n", 1),
        ("nodestatus 192.0.2.1", "ping\n", 0),
        ("nodestatus n4", "", 11),
        ("nodeweight n1", "100\n", 0),
        ("nodesite n1", "\n", 0),
        ("listhblinks n2", "\teth0\n", 0),
        ("listhblinks 192.0.2.1", "\t192.0.2.1\n", 0),
        ("listhblinks n4", "", 13),
        ("hblinkstatus n2 eth0", "up\n", 0),
        ("hblinkstatus n3 eth0", "dead\n", 1),
        ("hblinkstatus n3 eth9", "", 13),
        ("clientstatus n1 lrmd", "online\n", 0),
        ("clientstatus n1 crmd", "offline\n", 1),
        ("clientstatus n1 ipfail", "offline\n", 1),
        ("hbparameter -p deadtime", "5\n", 0),
        ("parameter -p warntime", "2500ms\n", 0),
        ("hbparameter -p node", "", 1),
        ("nodetype", "", 11),
        ("nosuch", "", 11),
    ],
)
def test_output_and_exit_codes(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, line: str, said: str, code: int
) -> None:
    monkeypatch.setattr(cl_status, "ask_heartbeat", lambda _refused: STATUS)
    assert (cl_status.main(line.split()), capsys.readouterr().out) == (code, said)


def test_stopped_heartbeat_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    assert cl_status.main(["hbstatus"]) == 1
    assert capsys.readouterr().out == "Heartbeat is stopped on this machine.\n"
    assert cl_status.main(["listnodes"]) == 1
    assert "heartbeat is not running" in capsys.readouterr().err
