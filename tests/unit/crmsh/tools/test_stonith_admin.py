"""`stonith_admin` queries a device as the cluster does, and shows the fencing history."""

import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from crmsh.tools import stonith_admin
from ipc.files.node_directories import NodeDirectories
from manage.state.status.model import FencingView
from stonith.messages import FencingState

CIB = """<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
<nodes/><resources><primitive id="board" class="stonith" type="fence_board"><instance_attributes id="board-i">
<nvpair id="board-p" name="password" value="lrm://"/></instance_attributes></primitive></resources><constraints/>
</configuration><status/></cib>"""
AGENT = """#!/bin/sh
given=$(cat)
case $given in *action=list*) echo "Unrecognised action 'list'" >&2; exit 1 ;; esac
case $given in *password=right*) ;; *) echo "Unable to connect/login" >&2; exit 1 ;; esac
"""


def test_device_query_uses_secrets_and_reports_the_monitor_error(tmp_path: Path) -> None:
    (tmp_path / "cib.xml").write_text(CIB)
    (tmp_path / "fence_board").write_text(AGENT)
    (tmp_path / "fence_board").chmod(0o755)
    environment = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path).environment()
    environment |= {"PATH": "/usr/bin:/bin", "CIB_file": f"{tmp_path}/cib.xml", "PACEKEEPER_FENCE_DIRS": str(tmp_path)}

    def asked(line: str = "-Q board") -> tuple[int, str]:
        command = [Path(sys.executable).with_name("stonith_admin"), *line.split()]
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        return done.returncode, done.stderr

    assert "the secret password is missing" in asked()[1]
    secret = tmp_path / "secrets/board/password"
    secret.parent.mkdir(parents=True)
    secret.touch(0o600)
    secret.write_text("wrong")
    assert asked() == (1, "stonith_admin: the agent fence_board of board does not answer: Unable to connect/login\n")
    secret.write_text("right")
    assert asked() == (0, "")
    assert asked("--validate -a fence_board -o password=lrm:// --device board") == (0, "")
    assert asked("--validate -a fence_board -o password=wrong --quiet") == (1, "")


def test_verbose_history_names_the_devices(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    record = FencingView("n2", "reboot", FencingState.SUCCESS, "n1", "n1", "crmd", "board", "", 1000)
    client = SimpleNamespace(fence_history=lambda _target: [record])
    monkeypatch.setattr(stonith_admin, "open_backend", lambda: SimpleNamespace(client=lambda: client))
    monkeypatch.setattr(stonith_admin, "fencing_views", list)
    for more in ([], ["-V"]):
        assert stonith_admin.main(["-q", "-H", "*", *more]) == 0
    plain, verbose = capsys.readouterr().out.splitlines()
    assert verbose == f"{plain}, device=board"
