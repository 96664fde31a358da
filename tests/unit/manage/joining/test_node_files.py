"""Installation and rollback of a joining node's files."""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest

from heartbeat.daemon.state_file import read_state, write_state
from heartbeat.events import DurableState
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.nodes.joining.config_file_transfer import JoinFiles, shared_files
from manage.nodes.joining.messages import File

FILES = [
    File("config", "authkeys", b"new", 0o600),
    File("state", "secrets/db/password", b"s", 0o600),
    File("config", "ha.cf", b"new", 0o644),
]


@pytest.fixture
def machine(tmp_path: Path) -> NodeDirectories:
    """One that was a node of another cluster."""
    directories = NodeDirectories(tmp_path / "ha.d", tmp_path / "lib", tmp_path / "run", tmp_path / "log")
    for path in (directories.config / "ha.cf", directories.cib / "cib.xml", directories.config / "resource.d/mine"):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("old")
    write_state(directories.state, DurableState(7, 9, ("here", "there")))
    return directories


def content(machine: NodeDirectories) -> dict[str, bytes]:
    root = machine.config.parent
    files = [path for path in root.rglob("*") if path.is_file() and path.suffix != ".spare"]
    return {str(path.relative_to(root)): path.read_bytes() for path in files}


def test_old_cluster_files_are_backed_up_and_membership_counters_are_kept(machine: NodeDirectories) -> None:
    entrance = JoinFiles(machine)
    entrance.put(FILES)
    assert (machine.config / "ha.cf").read_bytes() == b"new"
    assert (machine.state / "secrets/db/password").stat().st_mode & 0o777 == 0o600
    assert not machine.cib.exists()
    assert (machine.config / "resource.d/mine").exists()
    assert read_state(machine.state) == DurableState(7, 9, ())
    kept = entrance.commit()
    assert [(Path(place) / name).read_text() for place, name in zip(kept, ("ha.cf", "cib/cib.xml"), strict=True)] == [
        "old",
        "old",
    ]
    assert not JoinFiles(machine).is_open


def test_a_join_that_failed_leaves_everything_as_it_was(machine: NodeDirectories) -> None:
    before = content(machine)
    entrance = JoinFiles(machine)
    entrance.put(FILES)
    machine.cib.mkdir()  # the node has run meanwhile
    (machine.cib / "cib.xml").write_text("of the other cluster")
    entrance.roll_back()
    assert content(machine) == before


def test_killed_join_is_rolled_back_by_the_next_join(machine: NodeDirectories) -> None:
    before = content(machine)
    JoinFiles(machine).put(FILES)
    (machine.config / "authkeys").unlink()
    late = JoinFiles(machine)
    assert late.is_open
    late.roll_back()
    assert content(machine) == before


@pytest.mark.parametrize("killed_after", range(6))
def test_join_can_be_killed_after_any_rename(
    machine: NodeDirectories, killed_after: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each write and move is one step; none of them loses what was there."""
    before = content(machine)
    steps = iter(range(killed_after))

    def until_killed(real: Callable[..., None]) -> Callable[..., None]:
        def step(*arguments: object) -> None:
            if next(steps, None) is None:
                raise KeyboardInterrupt
            real(*arguments)

        return step

    with monkeypatch.context() as patched:
        patched.setattr(os, "rename", until_killed(os.rename))
        patched.setattr(os, "replace", until_killed(os.replace))
        with suppress(KeyboardInterrupt):
            JoinFiles(machine).put(FILES)
    JoinFiles(machine).roll_back()
    assert content(machine) == before


def test_files_cannot_escape_their_directory(machine: NodeDirectories) -> None:
    for name in ("../escaped", "/etc/escaped", "", "a/../../escaped"):
        with pytest.raises(Failure, match="sent a file with the invalid name"):
            JoinFiles(machine).put([File("config", name, b"x", 0o600)])
    assert not (machine.config.parent / "escaped").exists()


def test_new_node_gets_the_shared_files(machine: NodeDirectories) -> None:
    JoinFiles(machine).put([*FILES, File("config", "remote/ca.pem", b"ca", 0o644)])
    assert {(file.place, file.name, file.mode) for file in shared_files(machine)} == {
        ("config", "authkeys", 0o600),
        ("config", "remote/ca.pem", 0o644),
        ("state", "secrets/db/password", 0o600),
    }


def test_rollback_without_a_join_does_nothing(machine: NodeDirectories) -> None:
    (machine.state / "heartbeat.state").write_text("torn")
    before = content(machine)
    entrance = JoinFiles(machine)
    with pytest.raises(Failure, match="the state file is corrupt"):
        entrance.put(FILES)
    entrance.roll_back()
    assert content(machine) == before
