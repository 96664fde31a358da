"""The findings of a node's upgrade check, and its step in the package scripts."""

import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from crmd.messages import FilesChanged
from heartbeat import systemd_unit
from heartbeat.preflight_checks import check_node_options
from ipc.files.executor_state import active_resources, running_parameters
from ipc.files.node_directories import NodeDirectories
from lrmd.events import StartParameters
from lrmd.messages import AgentName
from lrmd.resource_state import ResourceQueue
from lrmd.saved_state_files import RunDirectory
from manage.cib_backend import LiveBackend
from manage.configuration.editing.working_copy import WorkingCopy
from manage.health.failover_readiness.node_facts import NodeFacts, ResourceFacts
from manage.installation.upgrade_check import local_check, supported_releases
from manage.installation.upgrade_check.on_nodes import obstacles
from tests.unit.crmd.stack import cib
from tests.unit.crmsh.samples import EMPTY
from tests.unit.fake_nodes import FakeNodes
from tests.unit.manage.test_member_consistency import ONE, TWO, now

STEPS = (Path(__file__).parents[3] / "packages/steps.sh").read_text()


def codes():
    return [each.code.removeprefix("upgrade.") for each in local_check.check_local_upgrade(LiveBackend())]


@pytest.fixture(autouse=True)
def no_local_data(monkeypatch):
    monkeypatch.setattr(local_check, "check_local_node", lambda *_: [])


@pytest.fixture
def nodes(monkeypatch, tmp_path):
    """A cluster whose service runs on the local node, also according to the real agent."""
    monkeypatch.setattr(local_check, "next_boot_errors", lambda *_: [])
    (tmp_path / "running").touch()
    web = f"primitive web ocf:pacekeeper:Dummy state={tmp_path}/running"
    return FakeNodes(monkeypatch, tmp_path, web, "location home web 100: n1")


def test_a_probe_must_confirm_the_recorded_state(nodes, tmp_path):
    assert codes() == ["ok"]
    (tmp_path / "running").unlink()
    assert codes() == ["probe"]
    nodes.succeeds("node standby n1")
    assert codes() == ["ok"]
    (tmp_path / "running").touch()
    assert codes() == ["probe"]


def test_a_first_monitor_that_would_fail_is_critical(nodes, tmp_path):
    def found():
        findings = local_check.check_local_upgrade(LiveBackend())
        return [(each.level, each.resources) for each in findings if each.code == "upgrade.monitor"]

    nodes.succeeds("maintenance on")  # As under release 1.2, no monitor is running.
    assert found() == []
    (tmp_path / "running").unlink()
    assert found() == [("wrong", ("web",))]
    nodes.succeeds("resource meta web set default-monitor false")
    assert found() == []


@pytest.mark.parametrize(("hosts", "named"), [("", ["far"]), ("pcmk_host_list=n1,n2", [])])
def test_a_remote_node_that_relies_on_sbd_is_critical(hosts, named):
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    for line in ("node 1: n1", "primitive far ocf:pacemaker:remote", f"primitive sbd stonith:fence_sbd {hosts}"):
        copy.enter(line)
    assert [each.node for each in local_check.about_sbd_for_remote_nodes(copy.document)] == named


def test_undeclared_data_is_named(nodes, monkeypatch):
    facts = NodeFacts({"web": ResourceFacts(data={"/srv/mail": "local", "/srv/tmp": "disposable"})})
    monkeypatch.setattr(local_check, "check_local_node", lambda *_: [facts])
    assert codes() == ["local-data", "ok"]


def test_maintenance_mode_hides_no_move(nodes):
    nodes.succeeds("maintenance on", "node standby n1")
    assert codes() == ["placement"]


def test_agents_that_were_not_run_do_not_pass(nodes, monkeypatch):
    monkeypatch.setattr(local_check, "SECONDS_MAX", 0)
    assert codes() == ["not-run"]


@pytest.mark.parametrize(
    ("member", "arbiter", "remote", "expected"),
    [
        ("1.2.0-2e132445", "1.2.1-dev", "1.10.0", []),
        ("1.1.0-e4d20ff0", "2.0.0", "1.2.0", ["version 1.1.0-e4d20ff0 is running on n2"]),
        ("1.2.0", "", "", ["version 1.1 or older is running on db7 and the arbiter third"]),
    ],
)
def test_machines_before_release_1_2_are_named(monkeypatch, member, arbiter, remote, expected):
    members = (now(ONE, version="1.2.1", arbiter_version={"third": arbiter}), now(TWO, version=member))
    client = SimpleNamespace(change_files=lambda *_, **__: FilesChanged(0, members, ()))
    monkeypatch.setattr(supported_releases, "versions_by_node", lambda *_: {"db7": remote})
    found = list(
        supported_releases.query_unsupported_releases(client, WorkingCopy.from_bytes(cib().encode()).document, "n1")
    )
    assert [each.summary for each in found] == expected
    assert obstacles(found) == found


def test_a_dc_that_cannot_query_its_members_is_named(nodes):
    nodes.succeeds("configure property dc-version=0.1.0")
    assert codes() == ["unsupported"]


@pytest.mark.parametrize(("level", "expected"), [("0.1", ["compatibility-level"]), ("1.0", ["ok"])])
def test_a_stored_compatibility_level_forbids_the_restart(nodes, level, expected):
    config = NodeDirectories.from_environment().config
    config.mkdir(exist_ok=True)
    (config / "compatibility").write_text(f"{level}\n")
    assert codes() == expected


@pytest.mark.parametrize(
    ("installed", "code"), [("0.1.0", 1), ("1.0.1-4691e146", 1), ("1.1.1-x", 1), ("1.2.0-x", 0), ("1.10.0", 0), ("", 0)]
)
def test_the_package_replaces_only_a_supported_release(tmp_path, installed, code):
    if installed:
        (tmp_path / "current").symlink_to(f"versions/{installed}")
    script = f"{STEPS}\nhome={tmp_path}\nrequire_supported_release"
    done = subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=False)
    assert (done.returncode, "Install 1.2" in done.stderr) == (code, bool(code))


def test_node_options_of_drop_ins_are_checked_unless_they_are_overridden(monkeypatch, tmp_path):
    (tmp_path / "options").write_text("PCMK_fail_fast=yes\nPCMK_node_start_state=asleep\n")
    shown = (
        f'Environment=PCMK_fail_fast=x "PCMK_panic_action=a b"\nEnvironmentFiles={tmp_path}/opt* (ignore_errors=yes)\n'
    )
    monkeypatch.setattr(systemd_unit, "SYSTEMD", tmp_path)
    monkeypatch.setattr(systemd_unit, "_query", lambda *_: shown)
    first, second = check_node_options(NodeDirectories.from_environment({}))[1]
    assert "invalid PCMK_panic_action 'a b'" in first
    assert second.startswith(f"{tmp_path}/options:2: invalid")


def test_other_processes_can_read_the_executors_state(tmp_path):
    directories, agent = NodeDirectories(*[tmp_path] * 4), AgentName("ocf", "heartbeat", "IPaddr2")
    files = RunDirectory(directories, print)
    files.load()
    files.save_order(("vip:0",))
    started = StartParameters(agent, {"ip": "192.0.2.1"}, {}, "", 1, has_run=True)
    files.save_resource(ResourceQueue("vip:0", agent, started=started).saved())
    assert (active_resources(directories), running_parameters(directories, "vip:0")) == (("vip:0",), started.parameters)


@pytest.mark.parametrize(
    ("check", "limit", "advice"),
    [
        ("exit 1", 60, "Do not restart"),
        ("kill $$", 60, "did not finish"),
        ("trap '' TERM; sleep 900", 0.1, "did not finish"),
    ],
)
def test_the_check_neither_fails_nor_blocks_an_installation(tmp_path, check, limit, advice):
    program = tmp_path / "current/bin/pacekeeper"
    program.parent.mkdir(parents=True)
    program.write_text(f"#!/bin/sh\n{check}\n")
    program.chmod(0o755)
    script = f"{STEPS.replace('KILL 60', f'KILL {limit}')}\nhome={tmp_path}\ncheck_upgrade"
    assert advice in subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=True).stdout


def test_bmc_without_a_host_list_forbids_the_restart(monkeypatch, tmp_path):
    monkeypatch.setattr(local_check, "next_boot_errors", lambda *_: [])
    FakeNodes(monkeypatch, tmp_path, "primitive bmc stonith:fence_ipmilan ip=192.0.2.1")
    (found,) = obstacles(local_check.check_local_upgrade(LiveBackend()))
    assert found.remedy.command == "crm resource param bmc set pcmk_host_list NODE"
