"""The process table gives correct answers while processes exit, change their program, or lose their main thread."""

import errno
import os
import select
import signal
import subprocess
import sys
import threading
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import psutil
import pytest

from ipc.system import syscalls
from lab.namespaces.waiting import wait_for
from lrmd.saved_state_files import process_start_time
from ocf import processes
from ocf.lib import process_table

LONE_THREAD = """
import ctypes, threading, time
threading.Thread(target=time.sleep, args=(600,)).start()
ctypes.CDLL(None).pthread_exit(None)
"""


@pytest.fixture
def spawn():
    started = []

    def start(*argv, **options):
        started.append(subprocess.Popen(argv, stdin=subprocess.PIPE, start_new_session=True, **options))
        return started[-1]

    yield start
    for process in started:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.stdin.close()
        process.wait()


def wait_for_zombie(pid):
    wait_for(f"process {pid} is a zombie", lambda: psutil.Process(pid).status() == psutil.STATUS_ZOMBIE, 30)


def test_properties_of_a_process(spawn, tmp_path):
    program = tmp_path / os.fsdecode(b"a) Z (\xff")
    program.symlink_to("/bin/cat")
    child = spawn(program, "-", "two words", env={"A": "b=c"})
    found = process_table.find(child.pid)
    assert (found.name, found.parent, found.session) == (program.name, os.getpid(), child.pid)
    assert (found.arguments(), found.environment()) == ([str(program), "-", "two words"], ["A=b=c"])
    assert (found.program(), found.uid(), found.is_local()) == (os.path.realpath(program), os.getuid(), True)
    assert found in process_table.scan()


def test_start_time_is_in_clock_ticks_as_in_released_state_files(spawn):
    child = spawn("cat")
    assert process_start_time(child.pid) == int(Path(f"/proc/{child.pid}/stat").read_text().split()[21])


@pytest.mark.parametrize("is_reaped", [False, True])
def test_process_that_exits_during_a_scan_yields_empty_values(spawn, is_reaped):
    child = spawn("cat")
    found = next(each for each in process_table.scan() if each.pid == child.pid)
    child.kill()
    child.wait() if is_reaped else wait_for_zombie(child.pid)
    assert (found.arguments(), found.environment(), found.program(), found.memory_map()) == ([], [], "", "")
    assert not found.is_local()
    assert process_table.find(child.pid) is None
    assert process_table.open_pidfd(child.pid, found.started) is None


def test_process_that_exits_after_the_listing_is_skipped(spawn, monkeypatch):
    child = spawn("cat")
    listed = psutil.pids()
    child.communicate()
    monkeypatch.setattr(psutil, "pids", lambda: listed)
    pids = {each.pid for each in process_table.scan()}
    assert (child.pid in pids, os.getpid() in pids) == (False, True)


def test_scan_ends_although_new_processes_keep_appearing(monkeypatch):
    monkeypatch.setattr(psutil, "pids", Mock(side_effect=([os.getpid(), (1 << 22) + n] for n in range(1000))))
    assert [each.pid for each in process_table.scan()] == [os.getpid()]


def test_process_with_a_reused_pid_is_not_signalled_or_inspected(spawn):
    child = spawn("cat")
    current = processes.process(child.pid)
    for earlier in (replace(current, started=current.started - 1), replace(current, boot="earlier")):
        assert not processes.lives(earlier)
        assert processes.end([earlier], [(signal.SIGKILL, 5)]) == []
    assert replace(process_table.find(child.pid), started=current.started - 1).arguments() == []
    child.communicate()
    assert child.returncode == 0


def test_pid_that_a_thread_has_reused_is_no_process():
    done = threading.Event()
    thread = threading.Thread(target=done.wait)
    thread.start()
    try:
        assert processes.process(thread.native_id) is None
        assert process_table.open_pidfd(thread.native_id) is None
    finally:
        done.set()
        thread.join()


def test_process_runs_until_its_last_thread_exits(spawn):
    child = spawn(sys.executable, "-c", LONE_THREAD, env={"A": "b"})
    known, early = processes.process(child.pid), process_table.find(child.pid)
    wait_for_zombie(child.pid)
    found = process_table.find(child.pid)
    assert processes.lives(known)
    assert (found.program(), found.is_local()) == (os.path.realpath(sys.executable), True)
    assert found.environment() == early.environment() == ["A=b"]
    assert processes.end([known], [(signal.SIGTERM, 30)]) == []
    assert child.wait(30) == -signal.SIGTERM


@pytest.mark.slow
def test_process_is_readable_while_it_executes_another_program(spawn, tmp_path):
    (tmp_path / "again").write_text('exec sh "$0"')
    found = process_table.find(spawn("sh", str(tmp_path / "again"), env={"A": "b"}).pid)
    assert all("A=b" in found.environment() and found.arguments() for _ in range(1000))


@pytest.mark.parametrize("number", [errno.ESRCH, errno.EINVAL, errno.ENOENT])
def test_exited_session_leader_counts_as_gone_on_every_kernel(spawn, monkeypatch, number):
    """Linux 6.1 returns EINVAL while the leader's children still use its pid as their session id."""
    leader = spawn("sh", "-c", "sleep 60 & read line")
    known = processes.process(leader.pid)
    leader.communicate(b"\n")
    monkeypatch.setattr(syscalls, "pidfd_open", Mock(side_effect=OSError(number, os.strerror(number))))
    processes.send(known, signal.SIGTERM)
    assert processes.end([known], [(signal.SIGTERM, 1)]) == []


def test_lack_of_descriptors_does_not_make_a_process_count_as_gone(spawn, monkeypatch):
    known = processes.process(spawn("cat").pid)
    monkeypatch.setattr(syscalls, "pidfd_open", Mock(side_effect=OSError(errno.EMFILE, "no descriptor")))
    with pytest.raises(OSError, match="no descriptor"):
        processes.end([known], [(signal.SIGTERM, 1)])


def test_pidfd_reports_the_exit(spawn):
    child = spawn("cat")
    with open(process_table.open_pidfd(child.pid, process_start_time(child.pid))) as pidfd:
        assert select.select([pidfd], [], [], 0)[0] == []
        child.communicate()
        assert select.select([pidfd], [], [], 0)[0] == [pidfd]
