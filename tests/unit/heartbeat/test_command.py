"""The output and LSB exit codes of the `heartbeat` command."""

import os
import random
import signal
import socket
import subprocess
import sys
from pathlib import Path
from typing import get_args

import msgspec
import pytest

from heartbeat import command
from heartbeat.command import render_status
from heartbeat.messages import LinkStatus, Member, Quorum, QuorumBasis, Status, View
from ipc.access.permission_denied_reply import NotPermitted
from ipc.files.node_directories import NodeDirectories
from ipc.transport.framing import encode_frame

ROOT = Path(__file__).parents[3]
NETWORK = f"127.{random.randrange(64, 250)}.{random.randrange(1, 250)}"
"""Loopback addresses of this run alone, so that two runs at a time do not meet."""

HA_CF = f"auto_failback on\nrealtime off\nudpport 45601\nucast lo {NETWORK}.1\nucast lo {NETWORK}.2\nnode one two\n"


class Installation:
    """The directories of a node, and the command run with them."""

    def __init__(self, base: Path) -> None:
        self.base = base
        (base / "config").mkdir()
        self.put("ha.cf", HA_CF)
        self.put("authkeys", "auth 1\n1 sha256 secret\n")
        self.put("haresources", "one 10.0.0.1\n")

    def put(self, name: str, text: str) -> None:
        path = self.base / "config" / name
        path.write_text(text)
        path.chmod(0o600)

    def command(self, *arguments: str) -> list[str]:
        places = [f"--{name}={self.base / name}" for name in ("config", "state", "run", "log")]
        return [sys.executable, "-m", "heartbeat.command", *arguments, "--node=one", f"--bind={NETWORK}.1", *places]

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            self.command(*arguments), capture_output=True, text=True, timeout=120, check=False, cwd=ROOT
        )


@pytest.fixture
def here(tmp_path: Path) -> Installation:
    return Installation(tmp_path)


def test_the_status_of_a_node_that_does_not_run(here: Installation) -> None:
    done = here.run("status")
    assert (done.returncode, done.stdout) == (3, "heartbeat is not running on one\n")


@pytest.mark.parametrize(("arguments", "code"), [(["status"], 3), (["check"], 0), (["stop"], 0), (["--help"], 0)])
@pytest.mark.parametrize("closed", ["stdout", "stderr"])
def test_broken_pipe_does_not_affect_the_command(
    here: Installation, arguments: list[str], code: int, closed: str
) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, closed: writer}
    done = subprocess.run(here.command(*arguments), **streams, text=True, timeout=120, check=False, cwd=ROOT)  # type: ignore[call-overload]
    os.close(writer)
    assert done.returncode == code
    assert "Traceback" not in (done.stderr or "") + (done.stdout or "")
    assert "BrokenPipe" not in (done.stderr or "")


def test_closed_output_does_not_affect_the_command(here: Installation) -> None:
    command = ["sh", "-c", 'exec "$@" >&-', "sh", *here.command("status")]
    done = subprocess.run(command, stderr=subprocess.PIPE, text=True, timeout=120, check=False, cwd=ROOT)
    assert (done.returncode, done.stderr) == (3, "")


def test_interrupted_stop_reports_that_it_continues(here: Installation) -> None:
    (here.base / "run").mkdir()
    with socket.socket(socket.AF_UNIX) as node:
        node.bind(str(here.base / "run/heartbeat.socket"))
        node.listen()
        with subprocess.Popen(here.command("stop"), stderr=subprocess.PIPE, text=True, cwd=ROOT) as stopping:
            connection, _ = node.accept()
            stopping.send_signal(signal.SIGINT)
            _, said = stopping.communicate(timeout=60)
            connection.close()
    assert stopping.returncode == 130
    assert said.startswith("heartbeat: interrupted; the requested action continues")
    assert "Traceback" not in said


def test_unwritable_output_is_reported(here: Installation) -> None:
    with open("/dev/full", "w") as full:
        done = subprocess.run(
            here.command("status"), stdout=full, stderr=subprocess.PIPE, text=True, timeout=120, check=False, cwd=ROOT
        )
    assert (done.returncode, done.stderr) == (
        3, "heartbeat: cannot write to standard output: No space left on device\n"
    )  # fmt: skip


def test_stopping_a_stopped_node_succeeds(here: Installation) -> None:
    done = here.run("stop")
    assert (done.returncode, done.stdout) == (0, "heartbeat is not running\n")


def test_check_accepts_a_valid_configuration(here: Installation) -> None:
    done = here.run("check")
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout == f"{here.base}/config: the configuration of 2 nodes is valid\n"


def test_errors_in_all_three_files_are_reported_and_prevent_the_start(here: Installation) -> None:
    here.put(
        "ha.cf", HA_CF.replace("auto_failback on", "auto_failback perhaps") + "deadtime never\nserial /dev/ttyS0\n"
    )
    here.put("authkeys", "auth 2\n1 sha256 secret\n")
    here.put("haresources", "one 10.0.0.1/99 httpd\n")
    done = here.run("start")
    assert done.returncode == 6
    assert done.stdout == ""
    config = here.base / "config"
    assert done.stderr.splitlines() == [
        f"{config}/ha.cf:1:15: error: auto_failback: invalid value: 'perhaps'; expected on, off or legacy",
        f"{config}/ha.cf:7:10: error: deadtime: invalid value: 'never'; "
        "expected seconds such as 2 or 0.5, or with a unit: 1500ms, 2s, 1m",
        f"{config}/ha.cf:8: warning: serial is not supported and ignored: "
        "serial links are not available; use bcast, mcast or ucast",
        f"{config}/authkeys:1: error: auth: undefined key number: '2'; expected a line `2 METHOD KEY`",
        f"{config}/haresources:1: error: invalid prefix length: '99'; "
        "expected a number from 1 to 32, as in 172.16.20.100/16",
        "heartbeat: nothing was started",
    ]
    assert not (here.base / "run").exists()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("bcast nosuch0", "bcast nosuch0: there is no network interface nosuch0; this machine has lo"),
        ("ucast lo no.such.host.invalid", "the host name no.such.host.invalid does not resolve to an IPv4 or IPv6"),
    ],
)
def test_missing_prerequisites_fail_the_check_but_not_the_start(here: Installation, line: str, expected: str) -> None:
    here.put("ha.cf", HA_CF + line + "\n")
    done = here.run("check")
    assert done.returncode == 6
    assert expected in done.stderr
    try:
        done = here.run("start")
        assert done.returncode == 0
        assert f"warning: {line}: " in done.stderr
        assert f"waiting for {line}: " in here.run("status").stdout
    finally:
        _kill_all(here.base)


def test_a_secret_that_others_can_read_prevents_a_start(here: Installation) -> None:
    (here.base / "config/authkeys").chmod(0o644)
    done = here.run("start")
    assert done.returncode == 6
    assert "authkeys: error: wrong mode: '644'; expected file mode 600, so that nobody else can read" in done.stderr


def test_a_damaged_state_file_prevents_a_start_and_says_what_to_do(here: Installation) -> None:
    (here.base / "state").mkdir()
    (here.base / "state/heartbeat.state").write_text("{}")
    done = here.run("start")
    assert done.returncode == 1
    assert f"{here.base}/state/heartbeat.state: " in done.stderr
    assert "Restore the file from a backup" in done.stderr


def test_starting_twice_and_the_status_of_a_running_node(here: Installation) -> None:
    started = here.run("start")
    try:
        assert (started.returncode, started.stderr) == (0, "")
        assert started.stdout.startswith("heartbeat is started on one (pid ")
        again = here.run("start")
        assert again.returncode == 0
        assert again.stdout.startswith("heartbeat is already running on one (pid ")
        status = here.run("status")
        assert status.returncode == 0
        assert "link ucast lo: hears nobody\n" in status.stdout
    finally:
        _kill_all(here.base)


def test_the_init_script_hands_the_action_to_the_command() -> None:
    script = ROOT / "heartbeat/init.d/heartbeat"
    for action in ("start", "stop", "restart", "force-reload", "try-restart", "status"):
        done = _run_script(script, action, "echo")
        assert (done.returncode, done.stdout) == (0, f"{action}\n")
    assert _run_script(script, "begin", "echo").returncode == 2
    assert _run_script(script, "start", "/no/such/heartbeat").returncode == 5
    assert _run_script(script, "status", "/no/such/heartbeat").returncode == 4


def _run_script(script: Path, action: str, command: str) -> subprocess.CompletedProcess[str]:
    environment = {"PATH": os.environ["PATH"], "HEARTBEAT": command}
    return subprocess.run(
        ["sh", str(script), action], env=environment, capture_output=True, text=True, timeout=120, check=False
    )


def _kill_all(base: Path) -> None:
    marker = f"PACEKEEPER_RUN_DIR={base}/run".encode()
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit() and int(entry.name) != os.getpid():
            try:
                if marker in (entry / "environ").read_bytes().split(b"\0"):
                    os.kill(int(entry.name), signal.SIGKILL)
            except OSError:
                continue


def test_each_quorum_basis_has_a_description() -> None:
    assert set(command.BASES) == set(get_args(QuorumBasis))


def test_status_output_format() -> None:
    view = View(7, "one", (Member("one", 3), Member("two", 5)))
    status = Status(
        node="one",
        pid=42,
        generation=3,
        state="running",
        view=view,
        quorum=Quorum(quorate=True, basis="alone", votes=1, expected=2, config_writes=False),
        links=(
            LinkStatus("mcast eth0 225.0.100.1", ("two",)),
            LinkStatus("ucast eth1", ()),
            LinkStatus("ping gw", ("gw",)),
        ),
        processes=(("lrmd", "running (pid 43)"), ("crmd", "waiting to be started again")),
        dc="two",
    )
    assert render_status(status) == [
        "heartbeat is running on one (pid 42, generation 3)",
        "view 7: one, two (coordinator)",
        "quorum: yes (started alone, 1 of 2 votes; configuration writes need --force)",
        "link mcast eth0 225.0.100.1: hears two",
        "link ucast eth1: hears nobody",
        "ping gw: answers",
        "lrmd: running (pid 43)",
        "crmd: waiting to be started again",
    ]


def test_unauthorised_stop_fails_immediately(here: Installation) -> None:
    (here.base / "run").mkdir()
    with socket.socket(socket.AF_UNIX) as node:
        node.bind(str(here.base / "run/heartbeat.socket"))
        node.listen()
        with subprocess.Popen(here.command("stop"), stderr=subprocess.PIPE, text=True, cwd=ROOT) as stopping:
            connection, _ = node.accept()
            node.accept()[0].close()  # it asks for the status, too
            connection.sendall(encode_frame(msgspec.msgpack.encode(NotPermitted("only root may"))))
            _, said = stopping.communicate(timeout=20)
            connection.close()
    assert (stopping.returncode, said) == (4, "heartbeat: permission denied: only root may\n")


@pytest.mark.parametrize("action", ["start", "restart", "check"])
def test_unreadable_keys_are_a_permission_error(
    here: Installation, action: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    path = str(here.base / "config/authkeys")
    opened = os.open

    def refused(name: str | Path, *rest: int, **more: int) -> int:
        if str(name) == path:
            raise PermissionError(13, "Permission denied", path)
        return opened(name, *rest, **more)

    monkeypatch.setattr(os, "open", refused)
    monkeypatch.setattr(command, "_read_denied", lambda name: str(name) == path)
    places = [f"--{name}={here.base / name}" for name in ("config", "state", "run", "log")]
    assert command.main([action, "--node=one", f"--bind={NETWORK}.1", *places]) == 4
    assert "authkeys: error: cannot be read (Permission denied)" in capsys.readouterr().err


def test_client_rejected_before_its_request_gets_the_reason(here: Installation) -> None:
    (here.base / "run").mkdir()
    with socket.socket(socket.AF_UNIX) as node:
        node.bind(str(here.base / "run/heartbeat.socket"))
        node.listen()
        with subprocess.Popen(here.command("status"), stderr=subprocess.PIPE, text=True, cwd=ROOT) as asking:
            connection, _ = node.accept()
            connection.sendall(encode_frame(msgspec.msgpack.encode(NotPermitted("too many"))))
            connection.close()
            _, said = asking.communicate(timeout=20)
    assert (asking.returncode, said) == (4, "heartbeat: permission denied: too many\n")


def test_timeout_excludes_time_in_which_the_daemon_gets_no_cpu(monkeypatch, tmp_path, capsys) -> None:
    starved = [3_600_000, 3_600_000, 0]
    monkeypatch.setattr(command, "START_S_MAX", 0)
    monkeypatch.setattr(command, "starved_ms", lambda _pid: starved.pop(0))
    directories = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path)

    assert command._start_in_background(["/bin/sleep", "600"], {}, directories) == 1  # noqa: SLF001
    assert (starved, "was killed" in capsys.readouterr().err) == ([], True)
