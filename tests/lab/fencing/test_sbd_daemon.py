"""The real sbd daemon receives the fencer's reset message through a shared disk.

To protect the host, sbd runs in a debug mode in which it exits instead of resetting. It has no watchdog, and
/proc/sysrq-trigger is masked.
"""

from __future__ import annotations

import shutil
import sys

import pytest

from lab.namespaces.lab import Lab, available
from stonith.device import Device
from tests.lab.fencing.test_fence_agents import fence

pytestmark = pytest.mark.lab

OWN_DEVICES = """set -e
mkdir /run/dev
mount -t tmpfs none /run/dev
cp -a /dev/null /dev/zero /dev/random /dev/urandom "$1" /run/dev/
mkdir /run/dev/shm
mount --move /run/dev /dev
mount -t tmpfs none /dev/shm
[ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null /proc/sysrq-trigger
"""
"""The node gets devices of its own, among them a place for the system's log, and no watchdog."""
LOG = """
import socket
log = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
log.bind("/dev/log")
print("ready", flush=True)
with open("/var/tmp/syslog", "a") as file:
    while True:
        print(log.recv(4096).decode(errors="replace"), file=file, flush=True)
"""
WATCH = [*["-P"] * 2, "-R", *["-Z"] * 2, *["-W"] * 2, "-w", "/nowhere", "-v", "watch"]
"""No Pacemaker, no realtime priority, no reset, no watchdog."""


def test_sbd_daemon_receives_the_reset_message() -> None:
    if not shutil.which("sbd") or not shutil.which("fence_sbd"):
        pytest.skip("sbd or fence-agents is missing")
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(["node1", "node2"]) as lab:
        lab.boot()
        disk, node = lab.shared_disk(8), lab["node2"]
        lab["node1"].run(["sbd", "-d", disk, "-1", "5", "-4", "6", "create"])
        node.run(["sh", "-c", OWN_DEVICES, "sh", disk])
        log = node.spawn([sys.executable, "-c", LOG])
        assert log.stdout is not None
        assert log.stdout.readline() == "ready\n"

        def logged(text: str) -> bool:
            return text in node.file("/var/tmp/syslog").read_text()

        node.run(["sbd", "-d", disk, "-n", "node2", *WATCH], env={"SBD_SYNC_RESOURCE_STARTUP": "no"})
        lab.wait_for("the daemon watches its slot", lambda: logged("First servant start"))
        assert fence((Device("sbd", "fence_sbd", {"devices": disk, "power_timeout": "8"}),)) == (["reboot sbd"], True)
        lab.wait_for("the daemon is told", lambda: logged("Received command reset"))
        lab.wait_for("it would reset the node", lambda: logged("instead of panicking the node"))
