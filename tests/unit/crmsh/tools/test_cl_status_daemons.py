"""`cl_status clientstatus` understands the process states that the supervisor reports."""

import pytest

from crmsh.tools import cl_status
from heartbeat.messages import NO_QUORUM, Status
from heartbeat.supervision.supervisor import ChildState
from ipc.files.node_directories import CONFIG_VARIABLE


@pytest.mark.parametrize("state", ChildState)
def test_only_an_attached_local_daemon_is_online(state, tmp_path, monkeypatch, capsys):
    (tmp_path / "ha.cf").write_text("bcast eth0\nnode n1 n2\n")
    monkeypatch.setenv(CONFIG_VARIABLE, str(tmp_path))
    processes = (("crmd", f"{state.value} (pid 2)"),)
    status = Status(
        node="n1", pid=1, generation=1, state="running", view=None, quorum=NO_QUORUM, links=(), processes=processes
    )
    monkeypatch.setattr(cl_status, "ask_heartbeat", lambda _: status)
    result = cl_status.main(["clientstatus", "n1", "crmd"]), capsys.readouterr().out
    assert result == ((0, "online\n") if state is ChildState.ATTACHED else (1, "offline\n"))
