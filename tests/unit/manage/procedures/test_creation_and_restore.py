"""Creating a cluster and restoring a backup, on a fake machine."""

import pytest

from manage.backups import creation, procedures, running_node_detection
from manage.backups.archive import Backup, BackupOrigin, SavedFile
from manage.cib_backend import LiveBackend
from manage.nodes.joining import sbd_join
from manage.nodes.joining.config_file_transfer import JoinFiles
from manage.nodes.joining.messages import Interface, Machine
from manage.stack.corosync.node_list import new_conf
from tests.unit.fake_nodes import Killed

ETH0 = Interface("eth0", "192.0.2.1", 24, 1500)
INIT, RESTORE = "cluster init -y -n shop --if-needed", "cluster restore -y backup"


@pytest.fixture
def machine(make_nodes, monkeypatch, tmp_path):
    """A machine without cluster files, with a backup in its working directory."""
    nodes = make_nodes(names=("n1",))
    files = {"ha.cf": b"bcast eth0\nnode n1\n", "authkeys": b"auth 1\n1 sha256 a-secret-of-this-test\n"}
    saved = tuple(SavedFile("config", name, content, 0o600) for name, content in files.items())
    creation.write(Backup(BackupOrigin("n1", 0, "1.0.0", (ETH0,)), LiveBackend().read(), saved), tmp_path / "backup")
    monkeypatch.chdir(tmp_path)
    nodes.stop("n1")
    (nodes.directories.config / "ha.cf").unlink()
    for name in (
        "manage.nodes.setup.creation.about_name",
        "manage.nodes.setup.creation.other_software",
        "manage.backups.procedures.other_software",
        "manage.nodes.joining.setup_steps.other_software",
        "manage.nodes.joining.setup_steps.claim_commands_and_units",
        "manage.nodes.joining.new_node_client.release_unit",
        "crmsh.levels.setup.cluster_init.suggest_agents",
    ):
        monkeypatch.setattr(name, lambda *_, **__: ())
    monkeypatch.setattr("manage.nodes.setup.machine_state.host_name", lambda: "n1")
    monkeypatch.setattr("crmsh.levels.setup.cluster_init.interfaces", lambda: [ETH0])
    monkeypatch.setattr(procedures, "this_machine", lambda: Machine("n1", "1.0.0", 0, (ETH0,)))
    monkeypatch.setattr(running_node_detection, "listen_for_heartbeats", lambda *_: {})
    monkeypatch.setattr(sbd_join, "_BACKUP", tmp_path / "sbd")
    nodes.on(" check$|pgrep -ax sbd|^firewall-cmd")
    nodes.on("^systemctl start", lambda _: nodes.start("n1"))
    nodes.on("^systemctl stop", lambda _: nodes.status() and nodes.stop("n1"))
    return nodes


def files_of(machine):
    assert not JoinFiles(machine.directories).is_open
    return {path.name: path.read_bytes() for path in machine.directories.config.iterdir()}


def test_a_cluster_is_created_once(machine):
    machine.succeeds(INIT)
    before = files_of(machine)
    assert "already belongs to shop" in machine.succeeds(INIT).err
    assert "not 'store'" in machine.fails(INIT.replace("shop", "store"))
    for line in ("cluster init -F", RESTORE):
        assert "already running" in machine.fails(line)
    assert (files_of(machine), machine.ran("^systemctl (start|enable)")) == (before, ["n1", "n1"])


def test_a_restore_on_corosync_detects_the_old_node_at_the_same_address(machine, monkeypatch, tmp_path):
    backup, conf = creation.read(tmp_path / "backup"), new_conf("shop", "n1", [ETH0.address])
    files = (
        SavedFile("config", "ha.cf", b"engine corosync\n", 0o600),
        *(each for each in backup.files if each.name == "authkeys"),
        SavedFile("machine", "etc/corosync/corosync.conf", conf.encode(), 0o644),
    )
    creation.write(Backup(backup.origin, backup.cib, files), tmp_path / "backup")
    monkeypatch.setattr(procedures.corosync_join, "foreign_conf", lambda: None)
    monkeypatch.setattr(running_node_detection, "duplicated_addresses", lambda own: [(each, "02:01") for each in own])
    assert "another machine (02:01) also has the address 192.0.2.1" in machine.fails(RESTORE)
    assert files_of(machine) == {}


@pytest.mark.parametrize("line", [INIT, RESTORE])
def test_a_dry_run_changes_nothing(machine, line):
    machine.succeeds(line, dry_run=True)
    assert (files_of(machine), machine.ran("^systemctl")) == ({}, [])


@pytest.mark.parametrize("line", ["cluster init -F", RESTORE])
def test_a_failed_start_restores_the_previous_files(machine, line):
    (machine.directories.config / "ha.cf").write_text("node old\n")
    machine.on("^systemctl start", (1, "no such device"))
    assert "no such device" in machine.fails(line)
    assert (files_of(machine), machine.ran("enable")) == ({"ha.cf": b"node old\n"}, [])


@pytest.mark.parametrize(("line", "text", "is_kept"), [(INIT, "not ready", False), (RESTORE, "has no DC", True)])
def test_a_node_without_a_dc_is_an_error(machine, line, text, is_kept):
    machine.on("^systemctl start")
    assert text in machine.fails(line)
    assert bool(files_of(machine)) == is_kept


@pytest.mark.parametrize(("line", "step"), [(INIT, "start"), (INIT, "enable"), (RESTORE, "start")])
def test_a_killed_run_can_be_repeated(machine, line, step):
    machine.kill_at(f"^systemctl {step}")
    with pytest.raises(Killed):
        machine.crm(line)
    machine.calls.clear()
    machine.succeeds(line)
    assert ("ha.cf" in files_of(machine), machine.ran("^systemctl enable")) == (True, ["n1"])


def test_the_dry_run_of_an_interrupted_setup_reports_on_standard_output(machine):
    JoinFiles(machine.directories).put([])
    assert "would be rolled back" in machine.succeeds(INIT, dry_run=True).out


@pytest.mark.parametrize("name", ["cib.xml.new", "cib-99.raw"])
def test_the_stored_cib_is_read_while_the_store_removes_a_file(machine, name):
    machine.succeeds(RESTORE)
    (machine.directories.cib / name).symlink_to("gone")  # It is listed, but cannot be opened.
    assert creation.stored_document(machine.directories).root.xpath("//*[@name='maintenance-mode']")


def test_a_restore_needs_approval_and_starts_in_maintenance_mode(machine):
    (machine.directories.config / "ha.cf").touch()
    assert "already has cluster files" in machine.fails("cluster restore backup")
    machine.succeeds(RESTORE)
    assert creation.stored_document(machine.directories).root.xpath("//*[@name='maintenance-mode']/@value") == ["true"]
