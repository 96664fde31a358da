"""An agent in what podman does not make in a lab: a control group of its own, and a namespace of users."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from lab.namespaces.lab import available
from lrmd.containers.confinement import control_groups

pytestmark = pytest.mark.lab

AGENT = """#!/bin/sh
case $1 in
monitor) id -u; cat /proc/self/uid_map /proc/self/cgroup; ulimit -n; ls /proc/self/fd ;;
start) trap 'sleep 0.2; exit 3' TERM; echo begun; sleep 30 ;;
esac
"""
INSIDE = """mount -t tmpfs none /usr/lib/ocf; mkdir -p /usr/lib/ocf/resource.d/lab; cd /usr/lib/ocf/resource.d/lab
printf %s "$1" >Agent; chmod +x Agent; ulimit -n 99; echo ready; exec sleep 60"""


@contextmanager
def container(place: Path) -> Iterator[int]:
    """Its first process, which a stand-in for podman names as long as it lives."""
    spaces = ["--user", "--map-root-user", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
    if available() or not Path("/usr/lib/ocf").is_dir() or subprocess.call(["unshare", *spaces, "true"]):
        pytest.skip("this needs root, namespaces of users, and /usr/lib/ocf")
    with subprocess.Popen(["unshare", *spaces, "sh", "-ec", INSIDE, "sh", AGENT], stdout=subprocess.PIPE) as holder:
        try:
            holder.stdout.readline()
            pid = int(Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text())
            runtime(place, f"echo asked >>{place}/asked; [ -e /proc/{pid} ] && echo {pid} || echo 0")
            yield pid
        finally:
            holder.kill()


def runtime(place: Path, script: str) -> None:
    (place / "podman").write_text(f"#!/bin/sh\n{script}\n")
    (place / "podman").chmod(0o755)


def begin(place: Path, action: str, agent: str = "lab/Agent") -> subprocess.Popen[str]:
    program = "import sys; from lrmd.containers.entering import main; main(sys.argv[1:])"
    command = [sys.executable, "-c", program, "b-podman-0", str(place), f"{place}/note", agent, action]
    pipe, environment = subprocess.PIPE, {"PATH": f"{place}:/usr/bin:/bin"}
    return subprocess.Popen(command, env=environment, stdout=pipe, stderr=pipe, text=True, start_new_session=True)


def end(process: subprocess.Popen[str]) -> tuple[int, str]:
    said = "".join(process.communicate(timeout=20))
    return process.returncode, said


def test_an_agent_has_the_users_limits_and_control_group_of_the_first_process(tmp_path: Path) -> None:
    ours, mounts = (Path("/proc/self", name).read_text() for name in ("cgroup", "mountinfo"))
    line = f"{ours.splitlines()[-1].rstrip('/')}/pacekeeper-lab-{os.getpid()}"
    with container(tmp_path) as pid:
        try:
            (group,) = control_groups(line, ours, mounts)
            group.mkdir()
        except OSError as error:
            pytest.skip(f"no control group can be made: {error}")
        try:
            (group / "cgroup.procs").write_text(str(pid))
            code, said = end(begin(tmp_path, "monitor"))
        finally:
            (group.parent / "cgroup.procs").write_text(str(pid))
            group.rmdir()
        assert (code, said.split()[:4], said.split()[-6:]) == (0, ["0", "0", "0", "1"], [line, "99", *"0123"])
        assert end(begin(tmp_path, "start", "lab/Other"))[0] == 5
    assert (tmp_path / "asked").read_text() == "asked\n"


def test_an_agent_has_its_time_after_a_signal_and_ends_with_its_container(tmp_path: Path) -> None:
    with container(tmp_path) as pid:
        agent = begin(tmp_path, "start")
        agent.stdout.readline()
        time.sleep(0.1)
        os.killpg(agent.pid, signal.SIGTERM)
        assert end(agent)[0] == 3
        agent = begin(tmp_path, "start")
        agent.stdout.readline()
        os.kill(pid, signal.SIGKILL)
        assert end(agent) == (1, "ocf-exit-reason:the container b-podman-0 does not run\n")
        assert [end(begin(tmp_path, action))[0] for action in ("monitor", "stop", "promote")] == [7, 0, 1]


@pytest.mark.parametrize(
    ("script", "code", "words"),
    [
        ("echo 'Error: no such container b-podman-0' >&2; exit 125", 0, ""),
        ("echo 'database is locked' >&2; exit 125", 1, "database is locked"),
        ("echo $PPID", 1, "is in no container"),
    ],
)
def test_a_stop_is_good_only_where_the_container_is_known_to_be_gone(tmp_path, script, code, words) -> None:
    runtime(tmp_path, script)
    exit_code, said = end(begin(tmp_path, "stop"))
    assert exit_code == code
    assert words in said
