"""The stored node name survives a new host name, but does not follow a clone."""

import os
from types import SimpleNamespace

import pytest

from heartbeat import node_name_checks
from ipc.files.node_directories import NodeDirectories
from ipc.system import node_name
from ipc.system.node_name import chosen_node_name, forget_node_name, local_node_name, store_node_name
from manage.nodes.joining.config_file_transfer import JoinFiles
from manage.nodes.joining.messages import File


@pytest.fixture
def machine(tmp_path, monkeypatch):
    machine = SimpleNamespace(nodename="n1", id=tmp_path / "machine-id", directories=NodeDirectories(*[tmp_path] * 4))
    machine.id.write_text("original")
    monkeypatch.setattr(os, "uname", lambda: machine)
    monkeypatch.setattr(node_name, "MACHINE_IDS", (machine.id,))
    store_node_name(machine.directories, "db1")
    return machine


@pytest.mark.parametrize(
    ("host", "machine_id", "name"), [("dhcp-7", "original", "db1"), ("n1", "new", "db1"), ("n3", "new", "n3")]
)
def test_only_a_renamed_clone_ignores_the_stored_name(machine, host, machine_id, name):
    machine.nodename = host
    machine.id.write_text(machine_id)
    assert local_node_name(machine.directories) == name
    forget_node_name(machine.directories)
    assert local_node_name(machine.directories) == host


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
@pytest.mark.parametrize("end", ["", "\n", "\r\n", "\r"])
def test_the_file_can_be_written_by_hand(machine, tmp_path, encoding, end):
    forget_node_name(machine.directories)
    (tmp_path / "node-name").write_bytes(f"db2{end}".encode(encoding))
    assert local_node_name(machine.directories) == "db2"


def test_a_failed_setup_restores_the_previous_name(machine):
    files = JoinFiles(machine.directories)
    with chosen_node_name("db2"):
        files.put([File("config", "ha.cf", b"", 0o644)])
    assert local_node_name(machine.directories) == "db2"
    files.roll_back()
    assert local_node_name(machine.directories) == "db1"


@pytest.mark.parametrize(
    ("name", "nodes", "text"),
    [("db1", ["db1", "n1"], "name of another node"), ("db1", ["db2"], "unknown node name"), ("a b", [], "invalid")],
)
def test_conflicting_names_are_errors(machine, name, nodes, text):
    store_node_name(machine.directories, name)
    (problem,) = node_name_checks.name_problems(machine.directories, name, nodes)
    assert text in problem.text


@pytest.mark.parametrize(("slot", "errors"), [(0, 0), (1, 1)])
def test_sbd_must_watch_the_slot_of_the_node(machine, monkeypatch, slot, errors):
    outputs = {"pgrep": f"7 sbd: watcher: /dev/a - slot: {slot} - uuid: 1\n", "sbd": "0\tdb1\tclear\n1\tn1\tclear\n"}
    monkeypatch.setattr(node_name_checks, "_output", lambda program, *_: outputs[program])
    assert len(list(node_name_checks.sbd_slot_problems(machine.directories, "db1"))) == errors
