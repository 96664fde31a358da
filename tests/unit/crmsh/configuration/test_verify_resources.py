"""All forms of verify check the agents and parameters of the whole configuration."""

import pytest

from crmsh.tools import crm_verify
from tests.unit.crmd.stack import cib
from tests.unit.crmsh.shell import run
from tests.unit.crmsh.staged import backend_of, cluster_with, crm


@pytest.mark.parametrize(
    ("agent", "message", "fails_live", "fails_on_file"),
    [
        ("Dumy", "there is no agent", True, False),
        ("IPaddr2", "needs the parameter 'ip'", True, True),
        ("Dummy faek=1", "does not know the parameter 'faek'", False, False),
    ],
)
def test_committed_resources_are_checked(agent, message, fails_live, fails_on_file, tmp_path, monkeypatch, capsys):
    cluster, path = cluster_with(f"primitive a ocf:pacekeeper:{agent}"), tmp_path / "cib.xml"
    path.write_bytes(backend_of(cluster).read())
    for line in ("verify", "configure verify"):
        for result, fails in ((crm(cluster, line), fails_live), (run(path, line), fails_on_file)):
            assert (result.failed, message in result.err) == (fails, True)
    monkeypatch.setattr(crm_verify, "open_backend", lambda: backend_of(cluster))
    for arguments, fails in ((["-L"], fails_live), (["-x", str(path)], fails_on_file)):
        assert crm_verify.main(arguments) == (78 if fails else 0)
        assert message in capsys.readouterr().err
    assert crm(cluster, "configure property batch-limit=9").verdict == (False, []), "old errors block no commit"


def test_a_commit_checks_the_users_of_a_changed_template():
    cluster = cluster_with("rsc_template t ocf:pacekeeper:Dummy", "primitive a @t")
    assert "there is no agent" in crm(cluster, "configure filter 'sed s/Dummy/Dumy/' t").err


def test_a_remote_connection_needs_no_stop_timeout(tmp_path):
    path = tmp_path / "cib.xml"
    path.write_text(cib())
    assert run(path, "configure primitive far ocf:pacemaker:remote op monitor interval=30s", "verify").err == ""
