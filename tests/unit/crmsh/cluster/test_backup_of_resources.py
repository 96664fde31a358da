"""Tests for the resources' files in a backup."""

import os
import shutil
from contextlib import ExitStack
from pathlib import Path

import pytest
from msgspec.structs import replace

from ipc.tool_error import Failure
from manage.backups import restoring, service_configuration
from manage.backups.archive import Backup, SavedServices, from_bytes, to_bytes
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.file_transfer.packed_files import pack
from manage.resources.service_files import listing
from tests.unit.crmsh.cluster.test_backups import CIB, HERE, SMALL, directories, files_of, machine
from tests.unit.crmsh.cluster.test_cluster_copy import ACCESS, acl, attributes

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.fixture
def app(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An application's directory, with a key that has an owner and an ACL."""
    monkeypatch.setattr(listing, "VOLATILE", ("/run", "/proc", "/dev"))
    monkeypatch.setenv("PACEKEEPER_STATE_DIR", str(tmp_path / "state"))
    (app := tmp_path / "site/app").mkdir(parents=True)
    (app / "key").write_text("secret")
    (app / "link").symlink_to("key")
    os.chown(app / "key", 1, 1)
    os.setxattr(app / "key", ACCESS, acl(2))
    return app


def back_up(line: str, bytes_max: int = 1 << 20) -> tuple[Backup, list[str]]:
    """Return the backup of one resource, and the warnings about its files."""
    copy, warnings = WorkingCopy.from_bytes(CIB), []
    copy.enter(line)
    services = service_configuration.collect(copy.document, (), bytes_max, directories(Path("/")), warnings.append)
    backup = from_bytes(to_bytes(replace(SMALL, services=services)), "file")
    return backup, [each for each in warnings if "is not in the backup" in each]


def with_files(*paths: Path) -> str:
    return f"primitive shop ocf:pacekeeper:Dummy meta target-role=Stopped files='{' '.join(map(str, paths))}'"


def restore(backup: Backup, node: str = HERE) -> list[str]:
    return service_configuration.restore(backup, machine(node), (HERE, "n2"), ExitStack(), print)


def test_files_are_restored_with_their_permissions_and_parents(app: Path) -> None:
    os.chown(app.parent, 1, 1)
    before = attributes(app / "key"), attributes(app.parent)
    backup, _ = back_up(with_files(app))
    shutil.rmtree(app.parent)
    assert restore(backup) == []
    assert (attributes(app / "key"), attributes(app.parent)) == before
    assert ((app / "link").readlink().name, (app / "key").read_text()) == ("key", "secret")


def test_a_failed_restore_puts_the_previous_files_back(app: Path) -> None:
    (app / "new").mkdir()
    (app / "new/file").touch()
    backup, _ = back_up(with_files(app))
    shutil.rmtree(app / "new")
    (app / "key").write_text("default")
    before = files_of(app), sorted(app.iterdir())
    with ExitStack() as undo:
        service_configuration.restore(backup, machine(), (HERE,), undo, print)
        assert (app / "key").read_text() == "secret"
    assert (files_of(app), sorted(app.iterdir())) == before


def test_a_tree_that_does_not_fit_is_named_and_left_out(app: Path) -> None:
    (large := app.with_name("large")).write_bytes(bytes(2 << 20))
    backup, (warning,) = back_up(with_files(large, app))
    assert warning.startswith(f"{large} is not in the backup")
    assert (str(large) in backup.services.files, f"{app}/key" in backup.services.files) == (False, True)


def test_another_node_keeps_its_own_version_of_a_file_with_the_node_name(app: Path) -> None:
    for name in ("own", "default"):
        (app / name).write_text(f"name = {HERE}\n")
    backup, _ = back_up(with_files(app))
    assert restore(backup) == []
    (app / "own").write_text("name = n2\n")
    (app / "default").write_text("# Set up by the package on n2\n")
    (warning,) = restore(backup, "n2")
    assert warning.startswith(f"{app}/default contains {HERE}")
    assert [(app / name).read_text() for name in ("own", "default")] == ["name = n2\n", f"name = {HERE}\n"]


def test_a_missing_account_is_reported(app: Path) -> None:
    backup, _ = back_up(with_files(app))
    backup.services.files[f"{app}/key"].header.uname = "no-such-account"
    (finding,) = restoring.missing_accounts(backup)
    assert finding.text == f"the permissions of {app}/key refer to the missing user no-such-account"


def test_the_configuration_and_scripts_of_a_load_balancer_are_saved(app: Path) -> None:
    (app / "asks").write_text("#!/bin/sh\n")
    (app / "ipvs.conf").write_text(f"MISC_CHECK {{ misc_path {app}/asks }}\n")
    backup, _ = back_up(f"primitive lb ocf:pacekeeper:ipvs params config={app}/ipvs.conf")
    assert {f"{app}/ipvs.conf", f"{app}/asks"} <= backup.services.files.keys()


def test_a_path_with_parent_references_is_rejected(app: Path) -> None:
    (file,) = pack("localhost", [f"{app}/key"]).values()
    with pytest.raises(Failure, match="not a normalized path"):
        from_bytes(to_bytes(replace(SMALL, services=SavedServices(files={"/etc/../key": file}))), "file")
