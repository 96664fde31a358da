"""Scans of the process table end although a file server is dead, and find processes that lost their main thread."""

import os
import shlex
import sys
import tempfile
from contextlib import closing
from pathlib import Path

import pytest

from lab.namespaces.lab import PREFIX
from lab.namespaces.node import LabError
from tests.lab.agent_room import ROOT, room
from tests.lab.qemu.machine import NO_SYSTEMD, EmulatedMachine, Hub
from tests.lab.qemu.system import provide, unavailable
from tests.lab.warm_agents import warm_agents
from tests.unit.lrmd.process import script
from tests.unit.ocf.test_process_table import LONE_THREAD

pytestmark = [pytest.mark.lab, pytest.mark.skipif(os.geteuid() != 0, reason="needs root to create namespaces")]
SCAN = """
from ocf.lib import process_table
for each in process_table.scan():
    each.arguments(), each.environment(), each.memory_map(), each.uid(), each.threads(), process_table.usage(each.pid)
    if each.name == "jailed" or each.program().endswith("/program"):
        print(each.name, each.is_local())
"""
JAILED = """
import os, sys, time
with open("/proc/self/comm", "w") as name:
    name.write("jailed")
os.chroot(sys.argv[1])
print("ready", flush=True)
time.sleep(9000)
"""


def python(code: str) -> str:
    return f"env PYTHONPATH={ROOT} {sys.executable} -B -c {shlex.quote(code)}"


@pytest.mark.skipif(not Path("/dev/fuse").exists(), reason="no FUSE on this machine")
def test_stopped_file_server_does_not_block_a_scan(tmp_path):
    with room(tmp_path) as here:
        # The mock server has no files, so it is mounted over the paths that this process uses.
        here.user(f"cd {here.mnt}; cp /bin/sleep program; exec 3>file; echo ready; exec ./program 1000")
        here.run(f"until pgrep -x program; do sleep 0.02; done; rm {here.mnt}/program")
        here.user(f"{sys.executable} {ROOT}/tests/lab/fuse_server.py {here.mnt} alive & echo $! >{tmp_path}/pid; wait")
        here.user(f"exec {python(JAILED)} {here.mnt}")
        here.run(f"kill -STOP $(cat {tmp_path}/pid)")
        assert here.run("timeout -s KILL 1 stat -L /proc/$(pgrep -x jailed)/root || echo $?") == "137\n"
        assert here.run(f"timeout -s KILL 30 {python(SCAN)}") == "program True\njailed False\n"


def test_service_without_a_main_thread_is_started_once_and_stopped(tmp_path):
    program = script(tmp_path / "service", f"exec {sys.executable} -c {shlex.quote(LONE_THREAD)}")
    given = {"binfile": str(program), "pidfile": str(tmp_path / "pid")}
    with room(tmp_path, reaps=True) as here, warm_agents(here) as agents:
        assert agents.call("anything", "start", given) == (0, "")
        pid = int((tmp_path / "pid").read_text())
        here.run(f"until grep -q zombie /proc/{pid}/status; do sleep 0.02; done")
        assert [agents.call("anything", action, given).code for action in ("monitor", "start")] == [0, 0]
        assert int((tmp_path / "pid").read_text()) == pid
        here.run(f"rm {tmp_path}/pid {tmp_path}/state/*")
        assert agents.call("anything", "monitor", given, probe="1") == (0, "")
        assert agents.call("anything", "stop", given) == (0, "")
        # The process has ended, but its parent may not have reaped it yet.
        assert here.run(f"test -e /proc/{pid} && sleep 2; test -e /proc/{pid} || echo gone") == "gone\n"


MAPPER = """
import ctypes, os, time
file, libc = os.open("/mnt/program", os.O_RDONLY), ctypes.CDLL(None)
print("ready", flush=True)
while not os.path.exists("/run/dead"):
    time.sleep(0.1)
libc.mmap(None, ctypes.c_size_t(4096), 1, 2, file, ctypes.c_long(0))
"""
"""Hangs in mmap(2) while it holds the lock on its memory, which also blocks ps(1)."""
EXITED_LEADER = """
import signal, subprocess
from ocf import processes
leader = subprocess.Popen(["sh", "-c", "sleep 60 >&- & read line"], stdin=subprocess.PIPE, start_new_session=True)
found = processes.process(leader.pid)
leader.communicate(b"\\n")
print(processes.end([found], [(signal.SIGTERM, 1)]))
"""
DEAD_NFS = f"""
set -e; ip link set lo up; modprobe -a nfsd nfsv4; mount -t nfsd nfsd /proc/fs/nfsd
mount -t tmpfs export /srv; cp /bin/sleep /srv/program; echo 10 >/proc/fs/nfsd/nfsv4gracetime
exportfs -o rw,fsid=0,no_root_squash 127.0.0.1:/srv; rpc.mountd -N 2 -N 3 >/dev/null 2>&1; rpc.nfsd -N 3 1
echo 0 >/proc/sys/fs/leases-enable
mount -t nfs4 -o hard,noac 127.0.0.1:/ /mnt; mkfifo /run/ready
user() {{ "$@" >/run/ready 2>&1 & head -n 1 /run/ready >/dev/null; }}
user sh -c 'cd /mnt; exec 3<program; echo ready; exec ./program 9000'
until pgrep -x program >/dev/null; do sleep 0.1; done
user {python(JAILED)} /mnt
user {python(MAPPER)}; mapper=$!
mkdir /run/data; mount -t tmpfs data /run/data; user sh -c 'cd /run/data; echo ready; exec sleep 9000'
rpc.nfsd 0; touch /run/dead; sleep 2
timeout -s KILL 2 cat /proc/$mapper/cmdline >/dev/null || echo "cmdline hangs"
timeout -s KILL 120 {python(SCAN)}
export PYTHONPATH={ROOT} OCF_RESOURCE_INSTANCE=fs OCF_RESKEY_CRM_meta_timeout=120000
stop() {{
    OCF_RESKEY_device=$1 OCF_RESKEY_directory=$2 OCF_RESKEY_fstype=$3 {sys.executable} -B -m ocf.Filesystem stop
    grep " $2 " /proc/mounts || echo "$2 is unmounted"
}}
stop data /run/data tmpfs
stop 127.0.0.1:/ /mnt nfs4
"""


@pytest.mark.emulated
@pytest.mark.timeout(3600)
def test_dead_nfs_server_and_exited_session_leader_on_debians_kernel():
    if reason := unavailable():
        pytest.skip(reason)
    if ROOT.is_relative_to("/tmp"):
        pytest.skip("an emulated machine has a /tmp of its own, and would not find this checkout")
    try:
        system = provide(ROOT / "build/emulated")
    except LabError as error:
        pytest.skip(f"needs Debian's kernel: {error}")
    with tempfile.TemporaryDirectory(prefix=PREFIX) as name, closing(Hub(Path(name, "hub"))) as hub:
        machine = EmulatedMachine(Path(name), "node1", 1, system, hub, NO_SYSTEMD)
        machine.power_on()
        try:
            machine.wait_boot(1)
            done = machine.run(python(EXITED_LEADER))
            assert done.stdout == "[]\n", done.stderr
            done = machine.run(DEAD_NFS)
        finally:
            machine.power_cut()
    expected = ["cmdline hangs", "program True", "jailed False", "/run/data is unmounted", "/mnt is unmounted"]
    assert done.stdout.splitlines() == expected, done.stderr
