"""Cut the power during writes to the state directory, on ext4 and a disk that loses or tears unflushed writes."""

import random
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

import pytest

from cib.store import Store
from heartbeat.daemon.state_file import read_state
from lab.namespaces.lab import PREFIX
from lab.namespaces.node import LabError
from tests.lab.qemu.machine import NO_SYSTEMD, EmulatedMachine, Hub
from tests.lab.qemu.system import provide, unavailable
from tests.lab.qemu.tearing import SECTOR, after_cuts, between_flushes
from tests.lab.state_writer import ENOUGH, description
from tests.run import ROOT

pytestmark = [pytest.mark.lab, pytest.mark.emulated, pytest.mark.timeout(3600)]
SIZE_MB = 16


@pytest.fixture
def directory():
    if reason := unavailable():
        pytest.skip(reason)
    if ROOT.is_relative_to("/tmp"):
        pytest.skip("an emulated machine has a /tmp of its own, and would not find this checkout")
    with tempfile.TemporaryDirectory(prefix=PREFIX) as name:
        yield Path(name)


def written_until_the_cut(directory, options):
    """The disk before, and its log."""
    try:
        system = provide(ROOT / "build/emulated")
    except LabError as error:
        pytest.skip(f"needs Debian's kernel: {error}")
    disk, log = directory / "state", directory / "log"
    disk.write_bytes(bytes(SIZE_MB << 20))
    making = ["mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,nodiscard", disk, f"{SIZE_MB - 1}M"]
    subprocess.run(making, check=True, capture_output=True)
    before = disk.read_bytes()
    log.touch()
    with closing(Hub(directory / "hub")) as hub:
        machine = EmulatedMachine(directory, "node1", 1, system, hub, NO_SYSTEMD)
        machine.disks["state"], machine.logs["state"] = disk, log
        machine.power_on()
        try:
            machine.wait_boot(1)
            writer = f"{sys.executable} -B -m tests.lab.state_writer /mnt /dev/vdb"
            done = machine.run(
                f"mount -o {options} /dev/vdb /mnt && cd {ROOT} && mkfifo /run/said || exit\n"
                f"{writer} >/run/said &\nhead -n 1 /run/said"
            )
            assert done.stdout == "enough\n", done.stderr
        finally:
            machine.power_cut()
    return before, between_flushes(log)


def wrong_with(directory, torn, epoch, vote):
    """What a start finds that is not as acknowledged; empty for nothing."""
    image, found = directory / "torn", Path(tempfile.mkdtemp(dir=directory))
    image.write_bytes(torn)
    copy = ["unshare", "--mount", "sh", "-c", 'mount -o loop "$0" /mnt && cp -a /mnt/. "$1"', image, found]
    if (done := subprocess.run(copy, capture_output=True, text=True, check=False)).returncode:
        return done.stderr
    try:
        store, state = Store.open(found / "cib", lambda document: ()), read_state(found)
    except Exception as error:
        return f"no start: {error}"
    has = store.document.version.epoch
    if has < epoch or state.voted < vote:
        return f"version {has} and vote {state.voted} after {epoch} and {vote}"
    if has and store.document.root.find("configuration/resources").get("description") != description(has):
        return f"version {has} is not as it was written"
    return "a crash is taken for an edit" if store.divergences() else ""


def findings(directory, options):
    before, log = written_until_the_cut(directory, options)
    for believed, torn in after_cuts(before, log, random.Random(0)):
        epoch, vote = map(int, believed[-SECTOR:].strip(b"\0").split() or (0, 0))
        yield epoch, believed[:-SECTOR] != torn[:-SECTOR], wrong_with(directory, torn, epoch, vote)


def test_acknowledged_writes_survive_a_power_cut_before_any_flush(directory):
    found = list(findings(directory, "defaults"))
    sys.stderr.write(f"{len(found)} cuts, {sum(damaged for _, damaged, _ in found)} of them lost sectors\n")
    assert [wrong for _, _, wrong in found if wrong] == []
    assert found[-1][0] >= ENOUGH // 2
    assert sum(damaged for _, damaged, _ in found) > ENOUGH


def test_data_loss_is_detected_if_write_barriers_are_disabled(directory):
    epoch, _, wrong = list(findings(directory, "barrier=0"))[-1]
    assert epoch
    assert wrong
