"""A daemon that a check script or an alert agent starts can still write output after the script has exited."""

import os
import select

import pytest

from crmd.alerts import agent_runner
from ocf import track


@pytest.mark.parametrize("caller", ["track", "alert"])
def test_daemon_survives_writing_to_the_inherited_output(tmp_path, monkeypatch, caller):
    script, resume, result = (tmp_path / name for name in ("script", "resume", "result"))
    os.mkfifo(resume)
    os.mkfifo(result)
    script.write_text(f"(read line <{resume}; head -c 1000000 /dev/zero; echo $? >{result}) &\n")
    script.chmod(0o755)
    with resume.open("r+b", buffering=0) as trigger, result.open("r+b", buffering=0) as status:
        if caller == "alert":
            monkeypatch.setattr(agent_runner, "USERS", ())
            assert agent_runner.run(agent_runner.AlertRun(1, "a", str(script), 60_000, {})).problem == ""
        else:
            monkeypatch.setattr(track, "call_tool", lambda *_: "")
            environment = {"OCF_RESKEY_name": "up", "OCF_RESKEY_script": str(script), "HA_RSCTMP": str(tmp_path)}
            assert track.AGENT.run("start", environment) == 0
        trigger.write(b"\n")
        assert select.select([status], [], [], 60)[0]
        assert status.readline() == b"0\n"
