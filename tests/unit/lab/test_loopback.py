"""Test that a loopback node's processes are found in every state in which they can still write files."""

import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from lab.loopback import LoopbackCluster
from lab.namespaces.waiting import wait_for

NODE = "node1"
SCANS = 100
LONE_THREAD = """
import ctypes, threading, time
threading.Thread(target=time.sleep, args=(60,)).start()
ctypes.CDLL(None).pthread_exit(None)
"""


@pytest.fixture
def cluster(tmp_path):
    return LoopbackCluster(tmp_path, {NODE: "127.0.0.11"})


@pytest.fixture
def spawn(cluster):
    started = []

    def start(*argv, environment=None):
        environment = cluster.environment(NODE) if environment is None else environment
        started.append(subprocess.Popen(argv, env=environment, stdin=subprocess.PIPE, start_new_session=True))
        return started[-1]

    yield start
    for process in started:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.stdin.close()
        process.wait()


def test_process_is_killed_after_its_main_thread_has_exited(cluster, spawn):
    process = spawn(sys.executable, "-c", LONE_THREAD)
    wait_for("the main thread has exited", lambda: "State:\tZ" in Path(f"/proc/{process.pid}/status").read_text(), 30)
    cluster.kill(NODE)
    assert process.wait(timeout=10) == -signal.SIGKILL


@pytest.mark.slow
def test_process_is_found_while_it_executes_another_program(cluster, spawn, tmp_path):
    (tmp_path / "again").write_text('exec sh "$0"')
    spawn("sh", str(tmp_path / "again"))
    assert sum(any(cluster.processes(NODE)) for _ in range(SCANS)) == SCANS


def test_process_is_found_if_it_daemonizes_during_the_scan(cluster, spawn, monkeypatch):
    parent, listdir = spawn("sh", "-c", "read line; sleep 60 &"), os.listdir

    def list_then_daemonize(path):
        names = listdir(path)
        if parent.returncode is None:
            parent.communicate(b"\n", timeout=30)
        return names

    monkeypatch.setattr(os, "listdir", list_then_daemonize)
    assert any(cluster.processes(NODE))
    assert parent.returncode == 0


def test_process_without_an_environment_is_matched_by_its_command_line(cluster, spawn):
    spawn("/bin/sh", "-c", "read line", "unrelated", environment={})
    related = spawn("/bin/sh", "-c", "read line", str(cluster.directories(NODE).run), environment={})
    assert list(cluster.processes(NODE)) == [related.pid]


def test_marked_process_is_found_after_it_has_cleared_its_environment(cluster, spawn):
    process = spawn(*cluster.marked(NODE, ["env", "-i", "/bin/sleep", "60"]), environment={})
    wait_for("sleep is running", lambda: Path(f"/proc/{process.pid}/comm").read_text() == "sleep\n", 30)
    assert (list(cluster.processes(NODE)), list(cluster.processes("node2"))) == ([process.pid], [])
