"""The files of start guards. tests/lab/agents/test_start_guards.py checks their effect on a real systemd."""

from contextlib import suppress
from pathlib import Path

import pytest

from ipc.system import start_guard_files
from ipc.system.programs import ProgramResult
from lrmd.classes.agent_class import AgentNotFound
from lrmd.messages import AgentName, Operation
from lrmd.systemd import drop_in, start_guards, start_permits
from lrmd.systemd.guard_list import GuardedDisk, GuardedUnit, GuardList
from manage.resources.agents.agent_process import finder
from ocf.lib.fstab import FstabEntry
from ocf.lib.mounts import parse_mountinfo


@pytest.fixture(autouse=True)
def machine(tmp_path, monkeypatch):
    def systemctl(*words, **_options):
        names = words[words.index("--") + 1 :] if words[0] == "show" else ()
        return ProgramResult(0, "\n".join(f"Id={name}\nLoadState=not-found\n" for name in names).encode())

    for module, name in ((start_guard_files, "DIRECTORY"), (drop_in, "UNITS"), (start_permits, "_SPARE")):
        (tmp_path / name).mkdir()
        monkeypatch.setattr(module, name, tmp_path / name)
    monkeypatch.setattr(start_guards, "systemctl", systemctl)


@pytest.mark.parametrize(
    "unit", ["ssh.service", "dbus.socket", "heartbeat.service", "../x.service", "a\nb.service", "x" * 300 + ".service"]
)
def test_units_of_the_machine_and_invalid_names_are_not_guarded(unit):
    start_guards.install(GuardList((GuardedUnit(unit, in_maintenance=True), GuardedUnit("web.service"))))
    assert (start_guard_files.guarded_units(), list(drop_in.UNITS.iterdir())) == (["web.service"], [])


def test_a_missing_packaged_unit_is_not_guarded():
    start_guards.install(GuardList((GuardedUnit("httpd.service", is_resource=False),)))
    assert start_guard_files.guarded_units() == []


@pytest.mark.parametrize(("action", "is_permitted"), [("start", False), ("stop", True)])
def test_preparing_an_operation_for_a_health_check_leaves_the_permit_alone(action, is_permitted):
    permit, _ = start_permits.permit_paths("web.service")
    if is_permitted:
        permit.touch()
    with suppress(AgentNotFound):
        finder().prepare(Operation("r", AgentName("systemd", "", "web"), action, 0, 1000, {}))
    assert permit.exists() == is_permitted


def test_a_read_only_run_directory_does_not_prevent_a_start(monkeypatch):
    monkeypatch.setattr(drop_in, "UNITS", Path("/proc"))
    start_permits.before_operation(Operation("r", AgentName("systemd", "", "web"), "start", 0, 1000, {}))
    assert [each.exists() for each in start_permits.permit_paths("web.service")] == [False, True]


def test_the_units_of_an_fstab_entry_have_systemds_names():
    assert FstabEntry("UUID=a-1", "/srv/my data", ("x-systemd.automount",)).units == [
        r"srv-my\x20data.mount",
        r"srv-my\x20data.automount",
        r"systemd-fsck@dev-disk-by\x2duuid-a\x2d1.service",
    ]


@pytest.mark.parametrize(
    ("lines", "guarded"),
    [
        ("/dev/shared /srv", ["/srv"]),
        ("LABEL=shared /mnt", ["/mnt"]),
        ("UUID=inactive /srv", ["/srv"]),
        ("/dev/local /srv", []),
        ("/dev/shared /home", []),
        ("/dev/shared /var,/dev/shared /mnt", []),
    ],
)
def test_only_entries_of_the_shared_disk_are_guarded(monkeypatch, lines, guarded):
    numbers = {"/dev/shared": {(8, 1)}, "LABEL=shared": {(8, 1)}, "/dev/local": {(8, 2)}}
    monkeypatch.setattr("ocf.lib.block_devices.numbers_of", lambda device, **_: numbers.get(device))
    monkeypatch.setattr(start_guards, "read_mounts", lambda: parse_mountinfo("9 1 8:1 / /home rw - ext4 disk rw"))
    fstab = [FstabEntry(*line.split(), ()) for line in lines.split(",")]
    found = start_guards.fstab_entries_to_guard([GuardedDisk("/dev/shared", "/srv/")], fstab)
    assert [each.directory for each in found] == guarded
