"""Commits reject a BMC that does not belong to exactly one node, and the cluster never uses a stored one."""

import pytest

from crmsh.tools import crm_resource, stonith_admin
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run
from tests.unit.crmsh.staged import backend_of, cluster_with, crm

ENABLED = "property stonith-enabled=true"
BMC = "primitive bmc stonith:fence_ipmilan ip=192.0.2.1"
SECOND = "primitive second stonith:fence_ipmilan pcmk_host_list=beta"
WRONG_NODE = "could reset the wrong node"


@pytest.fixture
def cib(tmp_path):
    """A CIB file in which alpha has a correct device."""
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    assert not run(path, f"configure {BMC} pcmk_host_list=alpha").failed
    return path


@pytest.fixture
def admin(monkeypatch, capsys):
    def run_tool(cluster, line):
        monkeypatch.setattr(stonith_admin, "open_backend", lambda: backend_of(cluster))
        return stonith_admin.main(line.split()), "".join(capsys.readouterr())

    return run_tool


@pytest.mark.parametrize(
    "lines",
    [
        ["configure primitive second stonith:fence_ipmilan ip=192.0.2.2"],
        [f"configure {SECOND} ip=192.0.2.1"],
        ["resource param bmc delete pcmk_host_list"],
        ["resource param bmc set pcmk_host_check none"],
        ["configure set bmc.pcmk_host_list 'alpha beta'"],
        [f"configure {SECOND} ip=192.0.2.1 meta target-role=Stopped", "resource start second"],
    ],
)
def test_shell_rejects_the_change(cib, lines):
    before = run(cib, *lines[:-1]).cib
    ran = run(cib, lines[-1])
    assert (ran.failed, ran.cib) == (True, before)
    assert WRONG_NODE in ran.err


def test_tools_reject_the_change(cib, monkeypatch, capsys):
    monkeypatch.setenv("CIB_file", str(cib))
    before = cib.read_text()
    assert stonith_admin.main(["--register", "spare", "-a", "fence_ipmilan", "-o", "ip=192.0.2.2"]) != 0
    assert crm_resource.main(["-r", "bmc", "-p", "pcmk_host_list", "-v", "alpha beta"]) != 0
    assert capsys.readouterr().err.count(WRONG_NODE) == 2
    assert cib.read_text() == before


@pytest.mark.parametrize("first_step", ["resource param bmc set pcmk_host_list alpha", "configure load update FILE"])
def test_stored_device_allows_other_commits_and_a_correction_in_steps(cib, tmp_path, first_step):
    (tmp_path / "step").write_text(f"{BMC} pcmk_host_list=alpha pcmk_host_check=none\n")
    run(cib, "resource param bmc set pcmk_host_check none", "resource param bmc delete pcmk_host_list", force=True)
    assert not run(cib, "configure primitive job ocf:pacekeeper:Dummy", "resource stop job").failed
    health = run(cib, "cluster health")
    (line,) = (each for each in health.out.splitlines() if WRONG_NODE in each)
    assert health.failed
    assert line.startswith("CRITICAL")
    assert line.endswith("run 'crm resource param bmc set pcmk_host_list NODE'")
    assert not run(cib, first_step.replace("FILE", str(tmp_path / "step"))).failed
    assert "run 'crm resource param bmc delete pcmk_host_check'" in run(cib, "cluster health").out
    assert not run(cib, "resource param bmc delete pcmk_host_check").failed
    assert WRONG_NODE not in run(cib, "cluster health").out


def test_fencer_never_uses_a_stored_device(admin):
    cluster = cluster_with(ENABLED, BMC)
    assert admin(cluster, "--reboot n3")[0] != 0
    assert all(machine.powered for machine in cluster.all_machines.values())
    assert admin(cluster, "--list n3")[1].startswith("No fence devices found")
    code, output = admin(cluster, "--query bmc")
    assert (code != 0, WRONG_NODE in output) == (True, True)
    assert WRONG_NODE in crm(cluster, "cluster fence-test").err
    assert not crm(cluster, "resource param bmc set pcmk_host_list n3").failed
    assert admin(cluster, "--list n3")[1].startswith("bmc")


def test_fence_test_fails_even_if_another_device_works():
    ran = crm(cluster_with(ENABLED, BMC, "primitive pdu stonith:fence_sim outlet=fence"), "cluster fence-test")
    assert ran.failed
    assert "bmc is not used for fencing: the device has no pcmk_host_list" in ran.err
    assert "is stopped" not in ran.err
