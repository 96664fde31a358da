"""The watchdog device, tested against a fake of the kernel's driver interface."""

import errno
import fcntl
import os
import runpy
import struct
from collections.abc import MutableSequence
from pathlib import Path

import pytest

from heartbeat.daemon import watchdog
from heartbeat.daemon.watchdog import Watchdog, arm
from ipc.time_units import Milliseconds

SETTIMEOUT, MAGICCLOSE, ALARMONLY = 0x0080, 0x0100, 0x0400
FULL = SETTIMEOUT | MAGICCLOSE


class Driver:
    """What `watchdog_ioctl` and `watchdog_set_timeout` of the kernel's drivers/watchdog/watchdog_dev.c do."""

    def __init__(self, options: int = FULL, shortest: int = 1, longest: int = 65_535, step: int = 1) -> None:
        self.options, self.shortest, self.longest, self.step = options, shortest, longest, step
        self.timeout, self.pretimeout = 60, 0

    def ioctl(self, _descriptor: int, request: int, argument: MutableSequence[int]) -> int:
        number = request & 0xFF
        if number == 0:
            argument[:] = struct.pack("=II32s", self.options, 0, b"Stand-in")
            return 0
        if number == 6:
            self._set_timeout(argument[0])
        elif number == 8:
            self.pretimeout = argument[0]
        elif number not in (7, 9):
            raise OSError(errno.ENOTTY, "Inappropriate ioctl for device")
        argument[0] = self.pretimeout if number in (8, 9) else self.timeout
        return 0

    def _set_timeout(self, wanted: int) -> None:
        if not self.options & SETTIMEOUT:
            raise OSError(errno.EOPNOTSUPP, "Operation not supported")
        if not self.shortest <= wanted <= self.longest:
            raise OSError(errno.EINVAL, "Invalid argument")
        self.timeout = -(-wanted // self.step) * self.step
        if self.pretimeout >= self.timeout:
            self.pretimeout = 0


class Machine:
    """Its device is a file, which keeps what is written to it."""

    def __init__(self, directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.device = directory / "watchdog"
        self.device.touch()
        self.sysfs = directory / "sys"
        self._monkeypatch = monkeypatch
        monkeypatch.setattr(watchdog, "_SYSFS", self.sysfs)

    def arm(self, driver: Driver, deadtime: int = 10_000, stop_grace: int = 0) -> tuple[Watchdog, dict[str, str]]:
        self._monkeypatch.setattr(fcntl, "ioctl", driver.ioctl)
        armed, notes = arm(str(self.device), deadtime, deadtime + stop_grace)
        assert armed is not None
        return armed, {note.event: note.text for note in notes}


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    return Machine(tmp_path, monkeypatch)


@pytest.mark.parametrize(("deadtime", "timeout"), [(30_000, 30), (10_001, 11), (600, 2)])
def test_watchdog_expires_by_the_time_failover_begins(machine: Machine, deadtime: int, timeout: int) -> None:
    driver = Driver()
    _, said = machine.arm(driver, deadtime)
    assert driver.timeout == timeout
    assert f"within {timeout} s" in said.pop("watchdog.armed")
    assert said == {}


@pytest.mark.parametrize(
    ("driver", "timeout"),
    [(Driver(MAGICCLOSE), 60), (Driver(shortest=15), 15), (Driver(step=60), 60)],
    ids=["can't be set", "not so short", "in minutes"],
)
def test_device_slower_than_failover_logs_an_error_with_the_consequence(
    machine: Machine, driver: Driver, timeout: int
) -> None:
    _, said = machine.arm(driver)
    assert driver.timeout == timeout
    text = said["watchdog.too_slow"]
    assert f"has a minimum timeout of {timeout} s, but without fencing, failover begins after 10 s" in text
    _, said = machine.arm(driver, stop_grace=(timeout - 10) * 1000)
    assert "watchdog.too_slow" not in said


def test_a_device_that_cannot_wait_as_long_as_deadtime_is_left_as_it_is(machine: Machine) -> None:
    driver = Driver(longest=60)
    _, said = machine.arm(driver, deadtime=120_000)
    assert driver.timeout == 60
    assert list(said) == ["watchdog.armed"]


def test_device_that_answers_no_queries_is_still_armed(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    armed, notes = arm(str(machine.device), Milliseconds(1000), Milliseconds(0))
    assert armed is not None
    assert [note.text for note in notes] == [
        f"The watchdog {machine.device} is armed: it reboots this machine when this process hangs or dies"
    ]


@pytest.mark.parametrize(("pretimeout", "left"), [(9, 0), (5, 5), (40, 0)])
def test_pretimeout_does_not_fire_while_the_watchdog_is_fed(machine: Machine, pretimeout: int, left: int) -> None:
    driver = Driver()
    driver.pretimeout = pretimeout
    machine.arm(driver)
    assert driver.pretimeout == left


@pytest.mark.parametrize(
    ("options", "words"),
    [(SETTIMEOUT, "but not if heartbeat crashes"), (FULL | ALARMONLY, "raises an alarm and does not reboot")],
)
def test_device_limitations_are_logged(machine: Machine, options: int, words: str) -> None:
    _, said = machine.arm(Driver(options))
    assert words in said["watchdog.shortcoming"]


def test_nowayout_is_logged_before_the_node_is_stopped(machine: Machine) -> None:
    place = machine.sysfs / "dev/char/0:0"
    place.mkdir(parents=True)
    (place / "nowayout").write_text("1\n")
    _, said = machine.arm(Driver())
    assert "this machine reboots even after `heartbeat stop`" in said["watchdog.shortcoming"]


def test_magic_close_character_is_written_last(machine: Machine) -> None:
    armed, _ = machine.arm(Driver())
    armed.feed()
    armed.disarm()
    assert machine.device.read_bytes() == b"\0\0V"
    with pytest.raises(OSError, match="Bad file descriptor"):
        armed.feed()


def test_missing_device_is_logged_with_the_consequence(machine: Machine) -> None:
    machine.device.unlink()
    armed, (note,) = arm(str(machine.device), Milliseconds(1000), Milliseconds(0))
    assert armed is None
    assert "will not be rebooted if it hangs" in note.text


@pytest.mark.parametrize(
    ("architecture", "expected"), [("x86_64", 0x80045707), ("s390x", 0x80045707), ("ppc64le", 0x40045707)]
)
def test_the_timeout_is_read_with_the_architectures_request(architecture, expected, monkeypatch):
    monkeypatch.setattr(os, "uname", lambda: os.uname_result(("Linux", "n1", "6.1", "1", architecture)))
    assert runpy.run_path(watchdog.__file__)["_GETTIMEOUT"] == expected
