"""A tool that the launcher runs in the preloaded tool server behaves as it does in a standalone process."""

from __future__ import annotations

import io
import os
import shutil
import signal
import socket
import struct
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from crmsh import warm
from crmsh.warm.worker import CallerInput
from lab.namespaces.waiting import wait_for

ROOT = Path(warm.__file__).parent.parent.parent
WAIT_S = 120.0
TOOLS = ("show", "end", "fail", "sleep", "screen", "count", "limits", "meet")
SERVER = f"""
import sys
sys.path.insert(0, {str(ROOT)!r})
from crmsh.warm import server
server.WARM_TOOLS = {{name: "tests.unit.crmsh.warm_tools:" + name for name in {TOOLS}}}
server.MODULES = ()
"""

pytestmark = pytest.mark.skipif(shutil.which("cc") is None, reason="there is no C compiler (Debian: gcc, libc6-dev)")


class Place:
    """A directory in which the tools are installed with their launchers, and a node's run directory."""

    def __init__(self, directory: Path) -> None:
        self.bin, self.run_directory = directory / "bin", directory / "run"
        for part in (self.bin, self.run_directory):
            part.mkdir()
        self.compile(patience_s=60)  # on a slow machine, too, it is the process that does the work
        for name in TOOLS:
            shutil.copy(self.bin / "any", self.bin / name)
        self.alone('echo "by itself: $*"')
        self.server: subprocess.Popen[bytes] | None = None

    def compile(self, patience_s: int) -> None:
        """Make the launcher, which waits so long for the process."""
        source = ROOT / "crmsh" / "warm" / "launcher.c"
        subprocess.run(["cc", f"-DPATIENCE_S={patience_s}", "-o", self.bin / "any", source], check=True)

    def alone(self, program: str) -> None:
        """What a tool does in a process of its own."""
        (self.bin / "pacekeeper").write_text(f"#!/bin/sh\n{program}\n")
        (self.bin / "pacekeeper").chmod(0o755)

    @property
    def environment(self) -> dict[str, str]:
        """With the variables that tests look for."""
        return {
            "PACEKEEPER_RUN_DIR": str(self.run_directory),
            "LANG": "C.UTF-8",
            "WORD": "grün",
            "PATH": "/usr/bin:/bin",
        }

    def serve(self, first: str = "") -> None:
        """Start the process that has the tools; `first` is done before."""
        program = f"{SERVER}{first}\nserver.main()"
        self.server = subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, env=self.environment)
        wait_for("a worker", lambda: (self.run_directory / "tools.socket").exists() and self.workers(), WAIT_S)

    def workers(self) -> list[int]:
        """The processes that wait for calls or carry them out."""
        assert self.server is not None
        return _children(self.server.pid)

    def call(self, *command: str, shell: str = 'exec "$@"', stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run a command of this place, from a shell that can prepare something."""
        return subprocess.run(
            ["bash", "-c", shell, "bash", str(self.bin / command[0]), *command[1:]],
            input=stdin, env=self.environment, cwd="/usr", capture_output=True, text=True, timeout=WAIT_S, check=False,
        )  # fmt: skip


@pytest.fixture
def cold(tmp_path: Path) -> Iterator[Place]:
    """No process has the tools."""
    place = Place(tmp_path)
    yield place
    if place.server is not None:
        place.server.communicate(timeout=WAIT_S)


@pytest.fixture
def place(cold: Place) -> Place:
    """The tools are there at once."""
    cold.serve()
    return cold


def test_tool_inherits_the_callers_context(place: Place) -> None:
    done = place.call("show", "a b", "", "ü", shell='export TZ=Asia/Tokyo; umask 027; exec "$@"', stdin="from a pipe\n")
    assert done.stdout.splitlines() == [
        "arguments ['show', 'a b', '', 'ü']",
        "in /usr, umask 027, WORD=grün",
        "read 'from a pipe\\n'",
        "known as show",
        "noon is 21 o'clock",
    ]
    assert (done.returncode, done.stderr) == (3, "an error line\n")


def test_consecutive_calls_share_no_state(place: Place) -> None:
    assert {place.call("count").stdout for _ in range(12)} == {"1\n"}
    place.call("show", "first", shell='WORD=red; export WORD; umask 0; cd /; exec "$@"')
    assert "in /usr, umask 022, WORD=grün" in place.call("show", shell='umask 022; exec "$@"').stdout
    assert {_directory(pid) for pid in place.workers()} <= {"/", ""}, "nothing keeps a disk busy"


def test_exit_status_and_exceptions_are_propagated(place: Place) -> None:
    assert place.call("end", "7").returncode == 7
    assert place.call("end", "").returncode == 0
    failed = place.call("fail")
    assert failed.returncode == 1
    assert failed.stderr.splitlines()[-1] == "LookupError: a defect"


def test_output_write_error_is_reported(place: Place) -> None:
    done = place.call("show", shell='exec "$@" >/dev/full')
    assert done.returncode == 120
    assert "show: could not write all output: [Errno 28] No space left on device" in done.stderr
    assert [place.call("end", "0").stdout for _ in range(4)] == [""] * 4, "nobody else gets it"


def test_concurrent_calls_do_not_block_each_other(place: Place, tmp_path: Path) -> None:
    """Each ends only when all of them have begun."""
    with ThreadPoolExecutor(12) as pool:
        calls = pool.map(lambda _: place.call("meet", str(tmp_path), "12"), range(12))
        assert [done.returncode for done in calls] == [0] * 12


def test_output_is_closed_when_the_tool_exits(place: Place) -> None:
    """What reads it would wait for ever if the process kept it open."""
    assert place.call("end", "0", shell='x=$("$@" | cat); echo "got $x"').stdout == "got \n"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_a_signal_ends_the_tool_and_the_launcher(place: Place, tmp_path: Path, number: signal.Signals) -> None:
    mark = tmp_path / "pid"
    with subprocess.Popen(
        [place.bin / "sleep", "60", mark], env=place.environment, stderr=subprocess.DEVNULL
    ) as launcher:
        pid = _written(mark)
        launcher.send_signal(number)
        assert launcher.wait(WAIT_S) == -number
    _gone(pid)
    assert place.call("end", "5").returncode == 5, "there is another process for the next call"


def test_tool_exits_when_its_launcher_is_killed(place: Place, tmp_path: Path) -> None:
    mark = tmp_path / "pid"
    with subprocess.Popen([place.bin / "sleep", "60", mark], env=place.environment) as launcher:
        pid = _written(mark)
        launcher.kill()
    _gone(pid)


def test_an_unused_server_exits_but_not_while_a_tool_runs(cold: Place, tmp_path: Path) -> None:
    mark = tmp_path / "pid"
    cold.serve("server.UNUSED_S = 3")
    with subprocess.Popen([cold.bin / "sleep", "60", mark], env=cold.environment) as launcher:
        _written(mark)
        with pytest.raises(subprocess.TimeoutExpired):
            cold.server.wait(4)
        workers = cold.workers()
        launcher.terminate()
    assert cold.server.wait(WAIT_S) == 0
    for pid in workers:
        _gone(pid)
    assert cold.call("count").stdout.startswith("by itself")


def test_signal_interrupts_a_blocked_read() -> None:
    def heard(*_signal: object) -> None:
        raise InterruptedError

    before = signal.signal(signal.SIGALRM, heard)
    try:
        with (
            open("/dev/zero", "rb") as endless,
            io.BufferedReader(CallerInput(endless.fileno(), closefd=False)) as stream,
        ):
            signal.setitimer(signal.ITIMER_REAL, 0.01)
            with pytest.raises(InterruptedError):
                stream.read()
    finally:
        signal.signal(signal.SIGALRM, before)


def test_closed_stream_is_treated_as_empty(place: Place) -> None:
    place.alone('all=$(readlink /proc/$$/fd/[012])\necho "$all" >"$2"')
    place.call("show", place.run_directory / "streams", shell='exec "$@" <&- >&- 2>&-')
    assert (place.run_directory / "streams").read_text() == "/dev/null\n" * 3


@pytest.mark.skipif(os.geteuid() != 0, reason="only root has rights to give up")
@pytest.mark.parametrize(
    "fewer",
    [
        "--bounding-set=-all --inh-caps=-all",
        "--bounding-set=-sys_admin",
        "--inh-caps=+net_raw",
        "--no-new-privs",
        "--securebits=+no_setuid_fixup",
        "--ruid=12345",
        "--rgid=12345 --keep-groups",
    ],
)
def test_caller_with_different_privileges_runs_the_tool_standalone(place: Place, fewer: str) -> None:
    assert place.call("show", "a", shell=f'exec setpriv {fewer} "$@"').stdout == "by itself: show a\n"


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can choose groups")
@pytest.mark.parametrize(("chosen", "groups"), [("--clear-groups", []), ("--groups=7,12345", [7, 12345])])
def test_a_tool_has_the_groups_of_its_caller_and_no_others(place: Place, chosen: str, groups: list[int]) -> None:
    assert place.call("limits", shell=f'exec setpriv {chosen} "$@"').stdout.endswith(f"(0, {groups})\n")


def test_tool_inherits_limits_priority_and_cpu_affinity(place: Place) -> None:
    """As a process tells that was started by the same shell."""
    limits = "ulimit -n 77; ulimit -c 0; ulimit -t 1000; nice -n 5 taskset -c 0"
    told = place.call("limits", shell=f'{limits} "$@"').stdout
    program = f"import sys; sys.path.insert(0, {str(ROOT)!r})\nfrom tests.unit.crmsh.warm_tools import limits\nlimits()"
    alone = place.call("limits", sys.executable, "-c", program, shell=f'shift; {limits} "$@"').stdout
    assert told == alone != place.call("limits").stdout


def test_a_signal_that_the_caller_ignores_does_nothing(place: Place, tmp_path: Path) -> None:
    mark = tmp_path / "pid"
    command = f"trap '' HUP; exec {place.bin}/sleep 1 {mark}"
    with subprocess.Popen(["sh", "-c", command], env=place.environment) as launcher:
        _written(mark)
        launcher.send_signal(signal.SIGHUP)
        assert launcher.wait(WAIT_S) == 0


@pytest.mark.parametrize(
    ("command", "shell"),
    [
        (("screen", "a"), 'exec "$@"'),
        (("any", "a"), 'exec "$@"'),
        (("show", "a"), 'exec "$@" 0<&-'),
        (("show", "a"), 'ulimit -n 12; exec "$@"'),
        (("show", "a"), 'LC_ALL=de_DE.ISO-8859-1 exec "$@"'),
        pytest.param(
            ("show", "a"),
            'exec unshare --mount "$@"',
            marks=pytest.mark.skipif(os.geteuid() != 0, reason="only root gives a process other mounts"),
        ),
    ],
    ids=["needs a terminal", "unknown", "closed stream", "few files", "other characters", "other files"],
)
def test_tool_that_needs_its_own_process_runs_standalone(place: Place, command: tuple[str, ...], shell: str) -> None:
    assert place.call(*command, shell=shell).stdout == f"by itself: {command[0]} a\n"


def test_file_visible_only_to_the_caller_is_read_standalone(place: Place) -> None:
    assert place.call("show", shell='"$@" <(echo text)').stdout.startswith("by itself: show /dev/fd/")


def test_tools_run_standalone_without_the_server(cold: Place) -> None:
    assert cold.call("show", "a", "b").stdout == "by itself: show a b\n"
    cold.serve()
    assert cold.call("show", "a", "b").stdout != "by itself: show a b\n"
    assert cold.server is not None
    cold.server.communicate(timeout=WAIT_S)
    assert cold.call("show", "a", "b").stdout == "by itself: show a b\n"


def test_tool_runs_standalone_when_redirected_by_another_version(cold: Place) -> None:
    """Until the node is started anew after an installation, its processes are those of the version before."""
    with socket.socket(socket.AF_UNIX) as listener, ThreadPoolExecutor(1) as pool:
        listener.bind(str(cold.run_directory / "tools.socket"))
        listener.listen()
        called = pool.submit(cold.call, "show", "a")
        connection, _ = listener.accept()
        with connection:
            connection.sendall(b"?")
            assert b"show" in connection.recv(1 << 16)
            connection.sendall(struct.pack("i", -2))
            assert called.result().stdout == "by itself: show a\n"


def test_after_a_new_installation_the_old_tools_are_not_used(cold: Place) -> None:
    cold.serve("server.INSTALLED = (1, 2)")
    assert cold.call("show", "a").stdout == "by itself: show a\n"


def test_hung_server_does_not_block_callers(cold: Place, tmp_path: Path) -> None:
    cold.serve("server.CALLERS_MAX = 1")
    place = cold
    assert place.server is not None
    place.compile(patience_s=1)
    shutil.copy(place.bin / "any", place.bin / "sleep")
    os.kill(place.server.pid, signal.SIGSTOP)  # first, so that it makes no further worker
    workers = place.workers()
    for pid in workers:
        os.kill(pid, signal.SIGSTOP)
    for _ in range(4):  # more than may wait for it
        assert place.call("sleep", "0", str(tmp_path / "pid")).stdout.startswith("by itself: sleep 0")
    for pid in (place.server.pid, *workers):
        os.kill(pid, signal.SIGCONT)
    assert place.call("end", "5").returncode == 5
    assert not (tmp_path / "pid").exists(), "nothing is done for a caller that has gone"


def _children(pid: int) -> list[int]:
    try:
        return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    except OSError:
        return []


def _written(mark: Path) -> int:
    text = wait_for(f"{mark} is written", lambda: mark.exists() and mark.read_text(), WAIT_S)
    return int(text)


def _gone(pid: int) -> None:
    wait_for(f"process {pid} has exited", lambda: not Path(f"/proc/{pid}").exists(), WAIT_S)


def _directory(pid: int) -> str:
    """Where it is; empty for a process that has just ended."""
    try:
        return os.readlink(f"/proc/{pid}/cwd")
    except OSError:
        return ""
