"""Every way to restore an earlier configuration keeps the current state of the cluster and its agents."""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from cib.tree.xml import parse_xml
from crmsh.levels.configuration import configure_undo
from manage.cib_backend import FileBackend
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.versions.recorded_changes import RecordedChange
from manage.configuration.versions.undo import NothingToUndo, undo_change
from manage.frontend.actions.catalogue import Order
from manage.frontend.history.configuration_versions import Version
from manage.frontend.history.rollback import ROLL_BACK, UNDO_VERSION, Documents, RollbackActions
from tests.unit.crmsh.configuration.test_apply import CLUSTER, DRBD, DRBD_FENCE
from tests.unit.crmsh.shell import run

Restore = Callable[[str, str], str]


def cib_with(*lines: str, resources: str = DRBD) -> str:
    copy = WorkingCopy(parse_xml(CLUSTER))
    for line in (*resources.splitlines(), *lines):
        copy.enter(line)
    return copy.text


def record(primary: str) -> str:
    text = f"generation={primary[1]} primary={primary} holders={primary}:x floor=1:0/10 system=7"
    return f'property pg-replication-record: pg_REPL_INFO="{text}"'


def state(primary: str) -> list[str]:
    if not primary:
        return []
    return [
        DRBD_FENCE.format(primary),
        f"node {primary} attributes master-disk=1001 db-data-status=LATEST",
        f"property replication: db_REPL_INFO={primary}",
        record(primary),
    ]


def values(cib: str) -> list[tuple[list[str], str, str]]:
    found = parse_xml(cib).iter("nvpair", "expression")
    return sorted((e.xpath("ancestor::*/@uname | ancestor::*/@rsc"), e.get("name", ""), e.get("value")) for e in found)


@pytest.fixture
def files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[Path, Path]:
    """The paths of the archived and the current CIB."""
    old, cib = tmp_path / "old.xml", tmp_path / "cib.xml"
    monkeypatch.setenv("CIB_file", str(cib))
    monkeypatch.setenv("CIB_shadow_dir", str(tmp_path))
    monkeypatch.setattr(configure_undo, "_versions", lambda _: [None, SimpleNamespace(path=str(old), version="0.1")])
    return old, cib


@pytest.fixture(
    params=[
        "configure checkpoints 1",
        "configure load replace {}",
        "configure load push {}",
        "cib import {} old;cib commit old",
        UNDO_VERSION,
        ROLL_BACK,
    ]
)
def restore(request: pytest.FixtureRequest, files: tuple[Path, Path]) -> Restore:
    old, cib = files

    def restored(earlier: str, current: str) -> str:
        old.write_text(earlier)
        cib.write_text(current)
        if request.param in (UNDO_VERSION, ROLL_BACK):
            actions, order = RollbackActions(), Order(request.param, "0.1")
            version = Version("0.1", 0)
            actions.keep("root", Documents(version, earlier, earlier if order.action == ROLL_BACK else current), [])
            with suppress(NothingToUndo):
                actions.kind(order, "root").work(FileBackend(str(cib)), order, print)
        else:
            ran = run(cib, *request.param.format(old).split(";"))
            assert not ran.failed, ran.err
        return cib.read_text()

    return restored


@pytest.mark.parametrize(("earlier", "current"), [("", "n1"), ("n2", "n1"), ("n2", "")])
def test_only_the_administrators_settings_are_restored(restore: Restore, earlier: str, current: str) -> None:
    restored = restore(cib_with(*state(earlier)), cib_with(*state(current), "node n1 attributes standby=on"))
    assert values(restored) == values(cib_with(*state(current)))


def test_the_standby_of_a_finished_rolling_restart_is_not_restored(restore: Restore) -> None:
    earlier = cib_with("node n1 attributes rolling-restart=x", "node n2 attributes standby=yes")
    assert values(restore(earlier, cib_with())) == values(cib_with())


def test_a_node_that_was_added_later_keeps_its_state(restore: Restore) -> None:
    current = cib_with("node far:remote attributes db-data-status=DISCONNECT")
    assert values(restore(cib_with(), current)) == values(current)


def test_the_drbd_constraint_follows_a_renamed_clone(restore: Restore) -> None:
    restored = restore(cib_with(resources=DRBD.replace("disks", "mirror")), cib_with(*state("n1")))
    assert (["mirror"], "", "n1") in values(restored)


def test_the_drbd_constraint_is_deleted_and_restored_with_its_resource(restore: Restore) -> None:
    fenced, without = cib_with(DRBD_FENCE.format("n1")), cib_with(resources=DRBD.partition("primitive disk")[0])
    assert values(restore(fenced, without)) == values(fenced)
    assert values(restore(without, fenced)) == values(without)


def test_a_change_of_agent_state_alone_is_reported_as_not_undone(files: tuple[Path, Path]) -> None:
    old, cib = files
    old.write_text(cib_with("node n1 attributes master-disk=1 rack=a"))
    cib.write_text(current := cib_with("node n1 attributes master-disk=2 rack=a", DRBD_FENCE.format("n1")))
    assert "nothing was restored" in run(cib, "configure checkpoints 1").err
    with pytest.raises(NothingToUndo):
        undo_change(FileBackend(str(cib)), RecordedChange(old.read_bytes(), cib.read_bytes()))
    assert cib.read_text() == current


def test_load_update_keeps_agent_state(files: tuple[Path, Path]) -> None:
    old, cib = files
    old.write_text(f"node n1 attributes master-disk=5\n{record('n2')}")
    cib.write_text(current := cib_with(*state("n1")))
    ran = run(cib, f"configure load update {old}")
    assert "master-disk=5 of n1 is not restored" in ran.err
    assert values(ran.cib) == values(current)


@pytest.mark.parametrize("in_file", ["", record("n2")], ids=["omitted", "saved by 1.2"])
def test_apply_finds_no_difference_in_a_replication_record(files: tuple[Path, Path], in_file: str) -> None:
    old, cib = files
    cib.write_text(cib_with(record("n1")))
    run(cib, f"configure save {old}")
    old.write_text(old.read_text() + in_file)
    run(cib, f"configure apply {old}")
    ran = run(cib, f"configure apply --check {old}")
    assert (ran.failed, "REPL_INFO" in ran.out + ran.err, "primary=n1" in ran.cib) == (False, False, True)


@pytest.mark.parametrize("command", ["save -", "save xml -", "show", "show xml", "show json", "show type:property"])
def test_exports_omit_replication_records(files: tuple[Path, Path], command: str) -> None:
    _, cib = files
    cib.write_text(cib_with(record("n1"), "property placement-strategy=balanced"))
    shown = run(cib, f"configure {command}").out
    assert ("balanced" in shown, "REPL_INFO" in shown) == (True, False)
    assert "pg_REPL_INFO" in run(cib, "configure show pg-replication-record").out


def test_only_a_deletion_by_name_discards_a_replication_record(files: tuple[Path, Path]) -> None:
    _, cib = files
    cib.write_text(cib_with(record("n1")))
    edited = run(cib, "configure property pg-replication-record: pg_REPL_INFO=n2")
    assert (edited.failed, "the cluster maintains it" in edited.err) == (True, True)
    assert "pg_REPL_INFO" in run(cib, "configure erase", force=True).cib
    assert "pg_REPL_INFO" not in run(cib, "configure delete pg-replication-record", force=True).cib
