"""Run agents in containers that have their own cgroup or user namespace, which Podman does not create in the lab."""

import asyncio
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from itertools import count
from pathlib import Path

import pytest

from lab.namespaces.lab import available
from lrmd.agent_processes import AgentProcesses
from lrmd.classes.agent_class import Launch
from lrmd.containers import init_process
from lrmd.containers.confinement import control_groups

pytestmark = pytest.mark.lab

AGENTS = {
    "Agent": """#!/bin/sh
case $1 in
monitor) id -u; cat /proc/self/uid_map /proc/self/cgroup; ulimit -n; ls /proc/self/fd ;;
start) trap 'sleep 0.2; exit 3' TERM; touch "$OCF_RESKEY_begun"; sleep 30 ;;
promote) sleep 30 & ;;
status) hostname ;;
esac
""",
    "Bare": "exit 9",
    "Host": "#!/proc/self/exe\nimport os; print(bool(os.statvfs('/proc/self/exe').f_flag & os.ST_RDONLY))",
}
INSIDE = """mount -t tmpfs none /usr/lib/ocf; cp -a "$1/agents/." /usr/lib/ocf; hostname "$2"
ulimit -n 99; echo ready; exec sleep 60"""
OWN_USERS = ("--user", "--map-root-user")


@contextmanager
def container(place: Path, name: str = "first", users: tuple[str, ...] = OWN_USERS) -> Iterator[int]:
    """Its first process, which a stand-in for podman names as long as it lives."""
    spaces = [*users, "--uts", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
    if available() or not Path("/usr/lib/ocf").is_dir() or subprocess.call(["unshare", *spaces, "true"]):
        pytest.skip("this needs root, namespaces of users, and /usr/lib/ocf")
    for agent, text in AGENTS.items():
        script(place / "agents/resource.d/lab" / agent, text)
    command = ["unshare", *spaces, "sh", "-ec", INSIDE, "sh", str(place), name]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as holder:
        try:
            holder.stdout.readline()
            pid = int(Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text())
            runtime(place, f"echo asked >>{place}/asked; [ -e /proc/{pid} ] && echo {pid} || echo 0")
            yield pid
        finally:
            holder.kill()


def script(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def runtime(place: Path, text: str) -> None:
    script(place / "podman", f"#!/bin/sh\n{text}\n")


class Executor:
    """As much of one as it takes to have the worker run agents in `b-podman-0`."""

    def __init__(self, place: Path) -> None:
        self.place, self.leaders, self._ends, self._ids = place, {}, {}, count(1)
        self.loop = asyncio.new_event_loop()
        self.processes = AgentProcesses(
            self.leaders.__setitem__, lambda end: self._ends.update({end.run_id: end}), None
        )
        self.processes.start_worker()
        self.processes.attach(self.loop)
        self.worker = self.processes._worker  # noqa: SLF001

    def begin(self, action: str, agent: str = "Agent") -> int:
        identity = "unknown"
        if first := init_process.load_cached(self.place / "note"):
            identity = first.identity
            first.close()
        words = ("b-podman-0", str(self.place), f"{self.place}/note", identity, f"lab/{agent}", action)
        (self.place / "begun").unlink(missing_ok=True)
        environment = {"PATH": f"{self.place}:/usr/bin:/bin", "OCF_RESKEY_begun": f"{self.place}/begun"}
        run_id = next(self._ids)
        self.processes.spawn(run_id, Launch(words, environment, "lrmd.containers.entering", home=identity))
        self.until(lambda: run_id in self.leaders)
        return run_id

    def end(self, run_id: int) -> tuple[int, str]:
        self.until(lambda: run_id in self._ends)
        self.processes.release_run(run_id, signalled=False)
        end = self._ends[run_id]
        return end.exit_code - end.signal, end.output + end.errors

    def run(self, action: str, agent: str = "Agent") -> tuple[int, str]:
        return self.end(self.begin(action, agent))

    def leader_of(self, action: str) -> int:
        run_id = self.begin(action)
        assert self.end(run_id)[0] == 0
        return self.leaders[run_id]

    def until(self, holds) -> None:
        deadline = self.loop.time() + 30
        while not holds():
            assert self.loop.time() < deadline
            self.loop.run_until_complete(asyncio.sleep(0.005))


@pytest.fixture
def executor(tmp_path: Path, monkeypatch) -> Iterator[Executor]:
    runtime(tmp_path, "exit 1")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    made = Executor(tmp_path)
    yield made
    made.processes.close()
    made.worker.wait(30)
    made.loop.close()


@pytest.fixture
def staying(executor: Executor) -> Executor:
    if not os.statvfs(f"/proc/{executor.worker.pid}/exe").f_flag & os.ST_RDONLY:
        pytest.skip("this Python can't be run from a read-only mount")
    return executor


def test_agent_gets_the_user_namespace_limits_and_cgroup_of_the_container(executor, tmp_path: Path) -> None:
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
            results = [executor.run("monitor") for _ in range(3)]
        finally:
            for each in (group / "cgroup.procs").read_text().split():
                (group.parent / "cgroup.procs").write_text(each)
            group.rmdir()
        for code, said in results:
            assert (code, said.split()[:4], said.split()[-6:]) == (0, ["0", "0", "0", "1"], [line, "99", *"0123"])
        assert [executor.run("start", agent)[0] for agent in ("Other", "Bare")] == [5, 9]
    assert (tmp_path / "asked").read_text() == "asked\n"


@pytest.mark.parametrize("users", [OWN_USERS, ()])
def test_agent_can_handle_sigterm_and_exits_with_its_container(executor, tmp_path: Path, users) -> None:
    with container(tmp_path, users=users) as pid:
        for number, code in ((signal.SIGTERM, 3), (signal.SIGKILL, -signal.SIGKILL)):
            executor.run("status"), executor.run("status")
            run_id = executor.begin("start")
            sleeps = partial(subprocess.call, ["pgrep", "-r", "RSD", "-xg", str(executor.leaders[run_id]), "sleep"])
            executor.until(lambda: sleeps() == 0)  # noqa: B023
            os.killpg(executor.leaders[run_id], number)
            assert executor.end(run_id)[0] == code
            executor.until(sleeps)
        run_id = executor.begin("start")
        executor.until((tmp_path / "begun").exists)
        os.kill(pid, signal.SIGKILL)
        assert executor.end(run_id) == (1, "ocf-exit-reason:the container b-podman-0 is not running\n")
        assert [executor.run(action)[0] for action in ("monitor", "stop", "promote")] == [7, 0, 1]


def test_helper_process_is_reused_until_an_agent_leaves_children_or_the_container_exits(
    staying, tmp_path: Path
) -> None:
    with container(tmp_path):
        staying.run("status")
        assert len({staying.leader_of(action) for action in ("status", "status", "promote")}) == 1
        (leader,) = {staying.leader_of("status"), staying.leader_of("status")} - {staying.leaders[2]}
        # The helper releases the operation's output pipes just after it has reported the result.
        staying.until(lambda: {os.readlink(f"/proc/{leader}/fd/{number}") for number in (1, 2)} == {os.devnull})
        held = sorted(os.readlink(each).partition(":")[0] for each in Path(f"/proc/{leader}/fd").iterdir())
        assert [Path(each).name for each in held] == ["null", "null", "null", "statm", "anon_inode", "socket"]
    staying.until(lambda: not Path(f"/proc/{leader}").exists())
    with container(tmp_path, "second"):
        assert {staying.run("status") for _ in range(3)} == {(0, "second\n")}


def test_helper_process_is_not_reused_if_the_container_can_trace_it(executor, tmp_path: Path) -> None:
    with container(tmp_path, users=()):
        assert len({executor.leader_of("status") for _ in range(3)}) == 3


def test_agent_cannot_modify_the_hosts_python(staying, tmp_path: Path) -> None:
    with container(tmp_path):
        assert staying.run("monitor", "Host") == (0, "True\n")


@pytest.mark.parametrize(
    ("text", "code", "words"),
    [
        ("echo 'Error: no such container b-podman-0' >&2; exit 125", 0, ""),
        ("echo 'database is locked' >&2; exit 125", 1, "database is locked"),
        ("echo $PPID", 1, "is not in a container"),
    ],
)
def test_stop_succeeds_only_if_the_container_is_known_to_be_gone(executor, tmp_path, text, code, words) -> None:
    runtime(tmp_path, text)
    exit_code, said = executor.run("stop")
    assert exit_code == code
    assert words in said
