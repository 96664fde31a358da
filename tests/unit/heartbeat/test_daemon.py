"""The daemon on loopback addresses: real processes, sockets, timers and files, with stand-ins for lrmd and crmd."""

import os
import random
import re
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from heartbeat.file_changes import ReloadResult, TakeFiles
from heartbeat.messages import Status, StatusQuery
from ipc.files.node_directories import NodeDirectories
from ipc.transport.blocking_client import BlockingConnection, DaemonUnreachable
from lab.namespaces.waiting import wait_for
from tests.unit.heartbeat.fake_child import BUSY, LARGE, TICK_VARIABLE

ROOT = Path(__file__).parents[3]
PATIENCE_S = 120.0


class Node:
    """One node: its directories, its daemon, and what its controller was told."""

    def __init__(self, base: Path, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self.directories = NodeDirectories(base / "config", base / "state", base / "run", base / "log")
        for directory in (base / "config", base / "state", base / "run", base / "log"):
            directory.mkdir(parents=True)
        self.daemon: subprocess.Popen[str] | None = None

    def write(self, ha_cf: str) -> None:
        (self.directories.config / "ha.cf").write_text(ha_cf)
        keys = self.directories.config / "authkeys"
        keys.write_text("auth 1\n1 aes256-gcm a-secret-for-tests\n")
        keys.chmod(0o600)

    def start(self, **environment: str) -> None:
        command = [sys.executable, "-P", "-m", "tests.unit.heartbeat.node_process"]
        self.daemon = subprocess.Popen(
            [*command, "--node", self.name, "--bind", self.address],
            env={"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), **self.directories.environment(), **environment},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )

    def status(self) -> Status | None:
        try:
            with BlockingConnection(self.directories.heartbeat_socket, 2.0) as connection:
                connection.send(msgspec.msgpack.encode(StatusQuery()))
                return msgspec.msgpack.decode(connection.receive(), type=Status)
        except DaemonUnreachable, TimeoutError:
            return None

    def reload(self) -> ReloadResult:
        with BlockingConnection(self.directories.heartbeat_socket, PATIENCE_S) as connection:
            connection.send(msgspec.msgpack.encode(TakeFiles()))
            return msgspec.msgpack.decode(connection.receive(), type=ReloadResult)

    def edit(self, name: str, old: str, new: str) -> ReloadResult:
        path = self.directories.config / name
        path.write_text(path.read_text().replace(old, new))
        return self.reload()

    def in_view_with(self, *names: str) -> Status | None:
        status = self.status()
        return status if status is not None and status.view is not None and status.view.names == names else None

    def told(self) -> str:
        path = self.directories.run / "told"
        return path.read_text() if path.exists() else ""

    def log(self) -> str:
        path = self.directories.log / "ha-log"
        return path.read_text() if path.exists() else ""

    def pids(self) -> list[int]:
        """Every process that runs with this node's directories."""
        marker = f"PACEKEEPER_RUN_DIR={self.directories.run}".encode()
        found: list[int] = []
        for entry in Path("/proc").iterdir():
            if entry.name.isdigit() and int(entry.name) != os.getpid():
                try:
                    if marker in (entry / "environ").read_bytes().split(b"\0"):
                        found.append(int(entry.name))
                except OSError:
                    continue
        return found

    def child(self, process: str) -> int | None:
        status = self.status()
        state = dict(status.processes)[process] if status is not None else ""
        match = re.fullmatch(r"running \(pid (\d+)\)", state)
        return int(match[1]) if match is not None else None

    def end(self) -> None:
        for pid in self.pids():
            os.kill(pid, signal.SIGKILL)
        if self.daemon is not None:
            self.daemon.communicate(timeout=60)


HA_CF = """\
debug 2
realtime off
auto_failback on
keepalive 100ms
warntime 300ms
deadtime 600ms
initdead 2
udpport {port}
ucast lo {first}
ucast lo {second}
udpport {other_port}
ucast lo {first}
ucast lo {second}
node node1 node2
"""


def free_port(address: str) -> int:
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as sock:
        sock.bind((address, 0))
        return int(sock.getsockname()[1])


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[tuple[Node, Node]]:
    choice = random.Random()
    network = f"127.{choice.randrange(64, 250)}.{choice.randrange(1, 250)}"
    pair = Node(tmp_path / "1", "node1", f"{network}.1"), Node(tmp_path / "2", "node2", f"{network}.2")
    ports = {"port": free_port(pair[0].address), "other_port": free_port(pair[0].address)}
    for node in pair:
        node.write(HA_CF.format(first=pair[0].address, second=pair[1].address, **ports))
    try:
        yield pair
    finally:
        for node in pair:
            node.end()


@pytest.fixture
def cluster(nodes: tuple[Node, Node]) -> tuple[Node, Node]:
    for node in nodes:
        node.start()
    for node in nodes:
        wait_for("a view of both", lambda node=node: node.in_view_with("node1", "node2"))  # type: ignore[misc]
    return nodes


def test_two_nodes_agree_on_a_view_and_their_controllers_talk_within_it(cluster: tuple[Node, Node]) -> None:
    first, second = cluster
    for node, other in ((first, second), (second, first)):
        for size in (5, LARGE):
            line = re.compile(rf"^delivered {other.name} \d+ {size}$", re.MULTILINE)
            wait_for(f"{size} bytes from {other.name}", lambda n=node, line=line: line.search(n.told()))  # type: ignore[misc]
    status = first.status()
    assert status is not None
    assert status.quorum.quorate
    assert len(status.links) == 2
    assert [link.peers_heard for link in status.links] == [("node2",), ("node2",)]


def last_view(node: Node) -> str:
    """The newest view that the node's crmd was told of; it hears of it a moment after the daemon has it."""
    return next(line for line in reversed(node.told().splitlines()) if line.startswith("ViewInstalled"))


def test_dead_node_is_detected_within_deadtime(cluster: tuple[Node, Node]) -> None:
    first, second = cluster
    died = time.clock_gettime(time.CLOCK_BOOTTIME)
    second.end()
    wait_for("a view alone", lambda: first.in_view_with("node1"))
    took = time.clock_gettime(time.CLOCK_BOOTTIME) - died
    assert 0.4 < took < 3  # deadtime is 0.6 s; the machine may be busy
    wait_for("crmd is told whom the view lost", lambda: "lost=('node2',)" in last_view(first))


def test_stopping_node_announces_its_leave_and_cleans_up(cluster: tuple[Node, Node]) -> None:
    first, second = cluster
    assert second.daemon is not None
    second.daemon.send_signal(signal.SIGTERM)
    assert second.daemon.wait(timeout=60) == 0
    assert second.pids() == []
    wait_for("a view alone", lambda: first.in_view_with("node1"))
    wait_for("crmd is told who left", lambda: "left=('node2',), lost=()" in last_view(first))


def test_node_paused_beyond_deadtime_rejoins_as_a_new_incarnation(cluster: tuple[Node, Node]) -> None:
    first, second = cluster
    before = second.status()
    assert before is not None
    assert second.daemon is not None
    second.daemon.send_signal(signal.SIGSTOP)
    wait_for("a view alone", lambda: first.in_view_with("node1"))
    second.daemon.send_signal(signal.SIGCONT)
    wait_for("a view of both", lambda: first.in_view_with("node1", "node2"))
    after = wait_for("a view of both there too", lambda: second.in_view_with("node1", "node2"))
    assert after.generation > before.generation
    lost_then_joined = re.compile(r"^ViewLost.*^ViewInstalled", re.MULTILINE | re.DOTALL)
    wait_for("the controller knows both", lambda: lost_then_joined.search(second.told()))


@pytest.mark.parametrize("process", ["crmd", "lrmd"])
def test_a_child_that_is_killed_comes_back_and_the_node_stays_in_its_view(
    cluster: tuple[Node, Node], process: str
) -> None:
    first, second = cluster
    before = first.status()
    killed = wait_for("the child", lambda: second.child(process))
    os.kill(killed, signal.SIGKILL)
    wait_for("another child", lambda: (second.child(process) or killed) != killed)
    if process == "crmd":
        wait_for("the peer knows", lambda: "PeerProcess(node='node2', state='up')" in first.told())
        assert "PeerProcess(node='node2', state='restarting')" in first.told()
    after = first.status()
    assert before is not None
    assert after is not None
    assert after.view == before.view


def test_killed_heartbeat_restarts_after_its_old_children_exit(
    cluster: tuple[Node, Node],
) -> None:
    first, second = cluster
    assert second.daemon is not None
    before = second.status()
    second.daemon.kill()
    second.daemon.communicate(timeout=60)
    second.start()
    after = wait_for("a view of both", lambda: second.in_view_with("node1", "node2"))
    assert before is not None
    assert after.generation > before.generation
    wait_for("lrmd, crmd, and who speaks for it after its death", lambda: len(second.pids()) == 4)
    wait_for("a view of both there too", lambda: first.in_view_with("node1", "node2"))


def test_a_node_whose_heartbeat_was_killed_is_waited_for_until_its_executor_has_ended(
    cluster: tuple[Node, Node],
) -> None:
    first, second = cluster
    (second.directories.run / BUSY).touch()
    wait_for("last words are ready", lambda: "last_will.ready" in second.log())
    assert second.daemon is not None
    before = second.status()
    second.daemon.kill()
    second.daemon.communicate(timeout=5)
    wait_for("a view alone", lambda: first.in_view_with("node1"))
    second.start()
    wait_for("it waits", lambda: "process.waiting" in second.log())
    assert re.findall(r"^NodesEmptying.*$|lost=\('node2',\)", first.told(), re.MULTILINE) == [
        "NodesEmptying(nodes=('node2',))",
        "lost=('node2',)",
    ]
    (second.directories.run / BUSY).unlink()
    wait_for("it is empty", lambda: "NodesEmptying(nodes=())" in first.told())
    after = wait_for("a view of both", lambda: second.in_view_with("node1", "node2"))
    assert before is not None
    assert after.generation > before.generation
    assert "network.refused" not in first.log()


def test_rolling_change_of_links_and_keys_loses_no_view_or_message(nodes: tuple[Node, Node]) -> None:
    for node in nodes:
        node.start(**{TICK_VARIABLE: "2"})
    before = [wait_for("a view", lambda n=node: n.in_view_with("node1", "node2")) for node in nodes]  # type: ignore[misc]
    ports = re.findall(r"udpport (\d+)", (nodes[0].directories.config / "ha.cf").read_text())
    others = [str(free_port(nodes[0].address)) for _ in ports]
    for port, other in zip(ports, others, strict=True):  # in the end no link is there that was there before
        changes = [node.edit("ha.cf", f"udpport {port}", f"udpport {other}").changes for node in nodes]
        assert changes == [("links: changed",)] * 2
    new = [f"ucast lo port {port}" for port in others]
    for node, other in (nodes, nodes[::-1]):
        wait_for(
            "the new links alone",
            lambda n=node, o=other: (
                [(x.name, x.peers_heard) for x in n.status().links] == [(x, (o.name,)) for x in new]
            ),
        )  # type: ignore[misc]

    for old, text, change in (
        ("auth 1\n", "auth 1\n2 aes256-gcm another-secret-for-tests\n", "key 2: added"),
        ("auth 1\n", "auth 2\n", "auth: 2 (was 1)"),
        ("1 aes256-gcm a-secret-for-tests\n", "", "key 1: removed"),
    ):
        assert [node.edit("authkeys", old, text).changes for node in nodes] == [(change,)] * 2

    for node, other in (nodes, nodes[::-1]):
        counted = len(re.findall(f"^counted {other.name}", node.told(), re.MULTILINE))
        wait_for("messages", lambda n=node, c=counted: n.told().count("counted") > c)  # type: ignore[misc]
    after = [node.status() for node in nodes]
    assert [(x.view, x.generation) for x in after if x] == [(x.view, x.generation) for x in before]
    assert "hole in" not in nodes[0].told() + nodes[1].told()
    assert "network.refused" not in nodes[0].log() + nodes[1].log()


def test_reload_rejects_invalid_files_and_names_settings_that_need_a_restart(cluster: tuple[Node, Node]) -> None:
    first, _ = cluster
    path = first.directories.config / "ha.cf"
    refused = first.edit("ha.cf", "ucast lo", "ucast none")
    assert not refused.ok
    expected = f"{path}:9: error: ucast none {first.address}: there is no network interface none"
    assert any(problem.startswith(expected) for problem in refused.problems)
    taken = first.edit("ha.cf", "ucast none", "ping 127.0.0.1\nucast lo")
    assert taken.changes == ("ping added: 127.0.0.1",)
    taken = first.edit("ha.cf", "deadtime 600ms", "deadtime 900ms")
    assert (taken.ok, taken.changes, taken.later) == (True, (), ("deadtime: 900ms (currently 600ms)",))
    assert first.in_view_with("node1", "node2")
    wait_for("the log tells", lambda: "config.refused" in first.log())


def test_unauthenticated_packets_are_ignored_and_logged_once(cluster: tuple[Node, Node]) -> None:
    first, _ = cluster
    before = first.status()
    port = int(re.findall(r"udpport (\d+)", (first.directories.config / "ha.cf").read_text())[0])
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        for number in range(500):
            sock.sendto(b"PK\x01" + bytes([1, 5]) + b"node2" + bytes(32 + number % 50), (first.address, port))
    with socket.create_connection((first.address, port), timeout=60) as stranger:
        stranger.sendall(b"\0\0\0\x10GET / HTTP/1.1\r\n")
        stranger.settimeout(5)
        while stranger.recv(1000):
            pass
    wait_for("a note", lambda: "network.refused" in first.log())
    after = first.status()
    assert first.log().count("network.refused") == 1
    assert before is not None
    assert after is not None
    assert after.view == before.view


def test_a_second_daemon_of_the_same_node_is_refused(cluster: tuple[Node, Node]) -> None:
    first, _ = cluster
    command = [sys.executable, "-P", "-m", "tests.unit.heartbeat.node_process", "--node", "node1"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT), **first.directories.environment()}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 1
    assert "another heartbeat daemon is already using" in done.stderr
    # On a machine with more to do than it can, the starting process may have cost the two their view for a moment.
    wait_for("a view of both", lambda: first.in_view_with("node1", "node2"))


def test_internal_error_terminates_the_process(nodes: tuple[Node, Node]) -> None:
    first, _ = nodes
    program = (
        "import sys; from heartbeat.__main__ import main\n"
        "def command_of(process): raise AssertionError('on purpose')\n"
        "sys.exit(main(sys.argv[1:], command_of))"
    )
    command = [sys.executable, "-P", "-c", program, "--node", first.name, "--bind", first.address]
    environment = {**os.environ, "PYTHONPATH": str(ROOT), **first.directories.environment()}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 70
    assert "heartbeat is exiting because of an internal error" in first.log()
    assert "AssertionError: on purpose" in first.log()


@pytest.mark.skipif(os.geteuid() != 0, reason="a real-time class and locked memory need root")
def test_children_do_not_inherit_the_daemons_priority(nodes: tuple[Node, Node]) -> None:
    first, _ = nodes
    ha_cf = first.directories.config / "ha.cf"
    ha_cf.write_text(ha_cf.read_text().replace("realtime off", "realtime on"))
    first.start()
    assert first.daemon is not None
    child = wait_for("a child", lambda: first.child("lrmd"))
    assert "VmLck:\t       0 kB" in Path(f"/proc/{child}/status").read_text()
    assert os.sched_getscheduler(child) == os.SCHED_OTHER
    if "realtime.class" not in first.log():
        assert os.sched_getscheduler(first.daemon.pid) & ~os.SCHED_RESET_ON_FORK == os.SCHED_RR
    if "realtime.memory" not in first.log():
        assert "VmLck:\t       0 kB" not in Path(f"/proc/{first.daemon.pid}/status").read_text()


def test_services_do_not_inherit_oom_protection(nodes: tuple[Node, Node]) -> None:
    first, _ = nodes
    mine = Path("/proc/self/oom_score_adj")
    before = mine.read_text()
    mine.write_text("300")  # the other direction needs a privilege
    try:
        first.start()
        wait_for("the children", lambda: first.child("lrmd") and first.child("crmd"))
    finally:
        mine.write_text(before)
    values = {name: Path(f"/proc/{first.child(name)}/oom_score_adj").read_text() for name in ("lrmd", "crmd")}
    assert values == {"lrmd": "0\n", "crmd": "300\n"}


def imported_with(modules: str) -> set[str]:
    program = f"import sys, {modules}; print('\\n'.join(sorted(sys.modules)))"
    done = subprocess.run(
        [sys.executable, "-P", "-c", program], env={"PYTHONPATH": str(ROOT)}, capture_output=True, text=True, check=True
    )
    return set(done.stdout.split())


def test_the_native_stack_starts_without_the_corosync_modules() -> None:
    assert not imported_with("heartbeat.command") & {"heartbeat.corosync", "cryptography", "asyncio"}
    assert "heartbeat.corosync" not in imported_with("heartbeat.__main__, heartbeat.daemon.native_stack")


def test_the_daemon_imports_nothing_heavy() -> None:
    modules = imported_with("heartbeat.__main__, heartbeat.daemon.native_stack, heartbeat.daemon.corosync_stack")
    loaded = {name.partition(".")[0] for name in modules}
    heavy = {"lxml", "xml", "rich", "lark", "jinja2", "prompt_toolkit", "http"}
    ours = {"cib", "crmd", "lrmd", "pengine", "stonith", "crmsh", "manage", "host", "ocf", "lab"}
    assert loaded & (heavy | ours) == set()
