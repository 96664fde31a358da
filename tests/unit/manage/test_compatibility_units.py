"""Installation and removal of systemd units that use another cluster manager's unit names."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from manage.installation.system import compatibility_units

pytestmark = pytest.mark.skipif(shutil.which("systemctl") is None, reason="there is no systemctl")

THEIRS = "[Service]\nExecStart=/usr/sbin/pacemakerd\n[Install]\nWantedBy=multi-user.target\n"


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A machine with Pacemaker's unit, which starts at boot."""
    units = tmp_path / "usr/lib/systemd/system"
    units.mkdir(parents=True)
    (units / "pacemaker.service").write_text(THEIRS)
    (tmp_path / "etc/systemd/system/multi-user.target.wants").mkdir(parents=True)
    (tmp_path / "etc/systemd/system/multi-user.target.wants/pacemaker.service").symlink_to(
        "/usr/lib/systemd/system/pacemaker.service"
    )
    return tmp_path


def state(root: Path) -> dict[str, str]:
    return {
        str(path.relative_to(root)): str(path.readlink()) if path.is_symlink() else path.read_text()
        for path in (root / "etc").rglob("*")
        if path.is_symlink() or path.is_file()
    }


def test_units_are_replaced_and_restored(root: Path) -> None:
    before = state(root)
    compatibility_units.place(root)
    compatibility_units.place(root)
    placed = state(root)
    assert "heartbeat.service" in placed["etc/systemd/system/pacemaker.service"]
    assert "etc/systemd/system/multi-user.target.wants/pacemaker.service" not in placed, "nobody has enabled our node"
    assert compatibility_units.are_placed(root)
    compatibility_units.restore_originals(root)
    assert state(root) == before
    assert not compatibility_units.are_placed(root)
    compatibility_units.restore_originals(root)
    assert state(root) == before


def test_corosync_stack_keeps_the_corosync_unit(root: Path) -> None:
    own = root / "etc/systemd/system/corosync.service"
    own.write_text("[Service]\nExecStart=/usr/sbin/corosync -f\n")
    before = state(root)
    compatibility_units.place(root)
    on_heartbeat = state(root)
    compatibility_units.place(root, keeps_corosync=True)
    assert compatibility_units.keep_corosync(root)
    assert compatibility_units.installed_units(root) == ("pacemaker.service",)
    assert own.read_text() == before["etc/systemd/system/corosync.service"]
    assert [each.name for each in own.with_name("corosync.service.d").iterdir()] == ["pacekeeper-network.conf"]
    of_node = "".join(text for name, text in state(root).items() if "heartbeat.service.d" in name)
    assert "Requires=corosync.service" in of_node
    assert "Upholds=pacemaker.service\n" in of_node, "nothing brings a Corosync back that has died"
    compatibility_units.place(root)
    assert state(root) == on_heartbeat
    compatibility_units.place(root, keeps_corosync=True)
    compatibility_units.restore_originals(root)
    assert state(root) == before


def test_administrator_units_are_restored(root: Path) -> None:
    own = root / "etc/systemd/system/pacemaker.service"
    own.write_text(THEIRS + "# with more memory\n")
    compatibility_units.place(root)
    assert own.read_text() != THEIRS
    compatibility_units.restore_originals(root)
    assert own.read_text() == THEIRS + "# with more memory\n"
