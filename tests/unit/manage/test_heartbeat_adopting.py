"""Migration from Heartbeat: node order, initial CIB and rollback."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from cib.configuration import cluster_options, nodes
from cib.document import Document
from cib.values.other_manager_attribute import OTHER_MANAGER
from crmd.classic_import.input_files import read_plan
from heartbeat.config.ha_cf import parse_ha_cf
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.configuration.checks.verify import verify_cib
from manage.importers.pacemaker_and_heartbeat import from_heartbeat, heartbeat_control
from manage.importers.pacemaker_and_heartbeat.from_heartbeat import HeartbeatCluster, first_cib, migration_objections

HERE = os.uname().nodename
HA_CF = "keepalive 1\ndeadtime 9\nbcast lo\n{}node " + HERE + " other\n"


def classic(
    directory: Path, lines: str, held: str, active: tuple[str, ...] = ("other",), extra: str = ""
) -> HeartbeatCluster:
    (directory / "haresources").write_text(lines.replace("HERE", HERE))
    config = parse_ha_cf(HA_CF.format(extra).encode(), directory / "ha.cf", HERE).config
    plan = read_plan(directory, config.for_import())
    return HeartbeatCluster(config, False, plan, held, active, False)


@pytest.mark.parametrize(
    ("lines", "held", "why"),
    [
        ("other 10.0.0.80\n", "local", ""),  # it answers for its own lines, and has none
        ("HERE 10.0.0.80\n", "foreign", ""),
        ("HERE 10.0.0.80\n", "none", ""),
        ("HERE 10.0.0.80\n", "local", "other would take them over"),
        ("other 10.0.0.80\n", "all", "other would take them over"),
        ("HERE 10.0.0.80\nother 10.0.0.81\n", "local", "running both on this node and on other"),
        ("HERE 10.0.0.80\nother 10.0.0.81\n", "all", "other would take them over"),
        ("HERE 10.0.0.80\nother 10.0.0.81\n", "transition", "starting or moving"),
    ],
)
def test_idle_node_migrates_first(tmp_path, lines, held, why):
    found = [finding.text for finding in migration_objections(classic(tmp_path, lines, held))]
    assert [why in text for text in found] == ([True] if why else [])


def test_last_node_migrates_with_its_services(tmp_path):
    assert list(migration_objections(classic(tmp_path, "HERE 10.0.0.80\n", "all", active=()))) == []


def test_watchdog_blocks_the_migration(tmp_path):
    (found,) = migration_objections(classic(tmp_path, "other 10.0.0.80\n", "local", extra="watchdog /dev/watchdog\n"))
    assert "would reset this machine when Heartbeat exits" in found.text


def test_the_first_node_begins_in_maintenance_with_all_nodes_marked(tmp_path):
    data = first_cib(classic(tmp_path, "HERE 10.0.0.80\n", "all").plan)
    document = Document.from_bytes(data)
    assert cluster_options(document).values["maintenance-mode"] == "true"
    assert [(node.id, node.uname, OTHER_MANAGER in node.attributes) for node in nodes(document)] == [
        ("1", HERE, True),
        ("2", "other", True),
    ]
    assert [report for report in verify_cib(data) if report.code.startswith("schema.")] == []


def test_failed_start_restores_heartbeat_and_its_files(tmp_path, monkeypatch):
    done = []

    def note(name: str) -> Callable[..., None]:
        return lambda *words, **named: done.append((name, *words, *named.values()))

    def fail() -> None:
        raise Failure(1, "there is no room")

    for name in ("terminate", "start"):
        monkeypatch.setattr(heartbeat_control, name, note(name))
    monkeypatch.setattr(heartbeat_control, "starts_at_boot", lambda: True)
    monkeypatch.setattr(from_heartbeat.system_setup, "claim_commands_and_units", fail)
    monkeypatch.setattr(from_heartbeat.system_setup, "release_commands_and_units", note("release"))
    monkeypatch.setattr(from_heartbeat.node_service_control, "stop", note("stop"))
    monkeypatch.setattr(from_heartbeat.node_service_control, "enable", note("enable"))
    directories = NodeDirectories(*(tmp_path / name for name in ("config", "state", "run", "log")))
    directories.config.mkdir()
    (directories.config / "ha.cf").write_text("as it was")
    with pytest.raises(Failure, match="no room"):
        from_heartbeat.adopt(classic(tmp_path, f"{HERE} 10.0.0.80\n", "all", ()), directories, lambda _: None)
    assert (directories.config / "ha.cf").read_text() == "as it was"
    assert not (directories.state / "cib").exists()
    assert not from_heartbeat.is_adopted(directories)
    # Only once `heartbeat` is the name of our unit may that be stopped.
    assert done == [("terminate", True), ("stop",), ("enable", False), ("release",), ("start", True)]


@pytest.mark.parametrize("stonith", ["", "stonith_host * ssh other\n"])
def test_rollback_leads_to_fencing_if_ha_cf_configures_it(tmp_path, monkeypatch, stonith):
    for module, name in ((heartbeat_control, "terminate"), (from_heartbeat.system_setup, "claim_commands_and_units")):
        monkeypatch.setattr(module, name, lambda **_: None)
    for name in ("enable", "start"):
        monkeypatch.setattr(from_heartbeat.node_service_control, name, lambda: None)
    monkeypatch.setattr(heartbeat_control, "starts_at_boot", lambda: True)
    directories = NodeDirectories(*(tmp_path / name for name in ("config", "state", "run", "log")))
    directories.config.mkdir()
    (directories.config / "ha.cf").write_text(HA_CF.format(stonith))
    from_heartbeat.adopt(classic(tmp_path, f"{HERE} 10.0.0.80\n", "all", ()), directories, lambda _: None)
    assert from_heartbeat.will_fence(directories) == bool(stonith)
