"""The controller's status reports for SBD and DRBD disks, including hung disks."""

import asyncio

import pytest

from crmd.messages import Disks
from crmd.serving import sbd_drbd_status
from crmd.serving.sbd_drbd_status import DiskReader

SBD = """#!/bin/sh
echo "$2" >>"$0.asked"
case $2 in
    /dev/hangs) exec sleep 60;;
    /dev/good) echo 'Timeout (watchdog) : 5';;
    *) exit 1;;
esac
"""


def machine(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755)
    return root


def read(root, times=1):
    async def ask():
        reader = DiskReader(root)
        return await asyncio.gather(*(reader.read(number) for number in range(times)))

    return asyncio.run(ask())


def test_software_that_is_not_installed_is_omitted(tmp_path):
    assert read(machine(tmp_path, {"etc/default/sbd": "SBD_DEVICE=/dev/good"})) == [Disks(0)]


@pytest.mark.slow
def test_hung_disk_is_unreadable_and_queries_share_one_check(tmp_path, monkeypatch):
    monkeypatch.setattr(sbd_drbd_status, "ANSWER_S", 2)
    machine(tmp_path, {"etc/default/sbd": 'SBD_DEVICE="/dev/good;/dev/hangs;/dev/gone"', "usr/sbin/sbd": SBD})
    found = {"/dev/good": {"watchdog": 5}, "/dev/hangs": {}, "/dev/gone": {}}
    assert read(tmp_path, 20) == [Disks(number, found) for number in range(20)]
    assert sorted((tmp_path / "usr/sbin/sbd.asked").read_text().split()) == sorted(found)


def test_query_does_not_load_the_drbd_module(tmp_path):
    machine(tmp_path, {"sbin/drbdsetup": "#!/bin/sh\nprintf []"})
    assert read(tmp_path) == [Disks(0, drbd=b"")]
    (tmp_path / "sys/module/drbd").mkdir(parents=True)
    assert read(tmp_path) == [Disks(0, drbd=b"[]")]
