"""The DLM agent without kernel support. tests/lab/services/test_corosync_gfs2.py tests the real daemon."""

import shutil
import subprocess

import pytest

from ocf import controld
from ocf.agent import Exit
from tests.unit.ocf.call import call


@pytest.fixture
def daemon(tmp_path, monkeypatch):
    """Parameters that name a program which nothing else runs."""
    monkeypatch.setattr(controld, "LOCKSPACES", tmp_path / "dlm")
    return {"daemon": shutil.copy("/bin/sleep", tmp_path / f"controld-{tmp_path.parent.name}-{tmp_path.name}")}


def test_a_stop_ends_the_daemon_and_may_be_repeated(daemon) -> None:
    with subprocess.Popen([daemon["daemon"], "20"]) as process:
        assert call(controld.AGENT, "stop", daemon).code == Exit.OK
        assert process.poll() is not None
    assert [call(controld.AGENT, action, daemon).code for action in ("stop", "monitor")] == [Exit.OK, Exit.NOT_RUNNING]


@pytest.mark.parametrize("action", ["start", "monitor", "stop"])
def test_lockspaces_without_their_daemon_fail_everything(daemon, action: str) -> None:
    (controld.LOCKSPACES / "data").mkdir(parents=True)
    said = call(controld.AGENT, action, daemon)
    assert (said.code, "(data)" in said.errors) == (Exit.GENERIC, True)


def test_start_requires_fencing(daemon, monkeypatch) -> None:
    monkeypatch.setattr(controld, "tool_output", lambda *words: "false" if "--name=stonith-enabled" in words else "")
    said = call(controld.AGENT, "start", daemon)
    assert (said.code, "stonith-enabled is false" in said.errors) == (Exit.NOT_CONFIGURED, True)


@pytest.mark.parametrize("name", ["allow_fencing_disabled", "allow_stonith_disabled"])
def test_both_parameter_names_allow_a_start_without_fencing(daemon, monkeypatch, name: str) -> None:
    monkeypatch.setattr(controld, "tool_output", lambda *_: "false")
    monkeypatch.setattr(controld, "_prepare_kernel", lambda: controld.fail(Exit.GENERIC, "reached the kernel"))
    assert "reached the kernel" in call(controld.AGENT, "start", daemon | {name: "true"}).errors


@pytest.mark.usefixtures("daemon")
def test_errors_name_their_cause() -> None:
    assert call(controld.AGENT, "start", {"daemon": "no-such-controld"}).code == Exit.NOT_INSTALLED
    assert call(controld.AGENT, "validate-all", {"args": "'"}).code == Exit.NOT_CONFIGURED
    assert call(controld.AGENT, "validate-all", OCF_RESKEY_CRM_meta_globally_unique="true").code == Exit.NOT_CONFIGURED
