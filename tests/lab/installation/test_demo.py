"""Test the demo's output, and that the demo cleans up after it finishes, is interrupted or is killed."""

import getpass
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import closing, suppress
from pathlib import Path

import pytest

from lab.demo.cluster import DemoCluster
from lab.demo.command import NODES
from lab.demo.lifecycle import EXAMPLE
from lab.demo.loopback_cluster import LoopbackDemo
from lab.demo.namespace_cluster import NamespaceDemo
from lab.demo.scenario import start_service
from lab.namespaces.lab import available
from lab.namespaces.node import COMMANDS, WaitTimeout
from lab.namespaces.waiting import wait_for
from lab.status_recorder import StatusRecorder
from manage.access.remote_users import USERS
from ocf import processes

ROOT = Path(__file__).parents[3]
DEMO = [str(COMMANDS / "pacekeeper"), "demo"]
STAGES = [
    pytest.param(["--loopback"], id="loopback"),
    pytest.param([], id="namespaces", marks=[pytest.mark.lab, pytest.mark.skipif(available() != "", reason="no lab")]),
]


def begin(directory: Path, *options: str) -> subprocess.Popen[str]:
    """Start the demo as a shell would: a process group of its own, temporary files in `directory`."""
    return subprocess.Popen(
        [*DEMO, *options],
        cwd=ROOT,
        env={**os.environ, "TMPDIR": str(directory)},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )


def left_of(directory: Path) -> list[str]:
    """Processes whose command line names the directory, zombies left out, and what lies in it."""
    found = [str(path) for path in directory.iterdir()]
    for entry in Path("/proc").iterdir():
        if not entry.name.isdigit():
            continue
        try:
            command = (entry / "cmdline").read_text(errors="replace").replace("\0", " ")
        except OSError:
            continue
        if str(directory) in command and int(entry.name) != os.getpid():
            found.append(command)
    return found


def wait_until_removed(directory: Path) -> None:
    """Wait until no process or file of a cluster remains in the directory, and remove it."""
    with suppress(WaitTimeout):
        wait_for("the cluster is removed", lambda: not left_of(directory), 60, pause_s=0.05)
    assert left_of(directory) == []
    directory.rmdir()


def lab_command(directory: Path, *words: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "TMPDIR": str(directory)}
    return subprocess.run([DEMO[0], "lab", *words], env=environment, capture_output=True, text=True, check=False)


@pytest.fixture
def place() -> Path:
    """A directory for the demo's own; short, since sockets lie below it."""
    return Path(tempfile.mkdtemp(prefix="demo-"))


@pytest.mark.slow
@pytest.mark.parametrize("options", STAGES)
def test_json_output_describes_failover_and_failback(place: Path, options: list[str]) -> None:
    demo = begin(place, "--json", *options)
    out, err = demo.communicate(timeout=100)
    assert demo.returncode == 0, err
    story = json.loads(out)
    assert [move["cause"] for move in story["moves"]] == ["node1 killed", "node1 returned"]
    assert [(move["from"][:5], move["to"][:5]) for move in story["moves"]] == [("node1", "node2"), ("node2", "node1")]
    assert all(move["outage_ms"] > 0 and move["started_ms"] > 0 for move in story["moves"])
    failover, failback = story["moves"]
    assert 0 < failover["declared_dead_ms"] <= failover["started_ms"]
    assert 0 < failover["fenced_ms"] <= failover["started_ms"]
    assert (failback["declared_dead_ms"], failback["fenced_ms"]) == (None, None)
    assert {"cause", "from", "to", "outage_ms", "declared_dead_ms", "vip_ms", "started_ms"} < set(failback)
    assert [list(moment) for moment in story["moments"]] == [["name", "resources"]] * 3
    assert [set(moment["resources"].values()) for moment in story["moments"]] == [
        {f"{node}.example.com"} for node in ("node1", "node2", "node1")
    ]
    assert left_of(place) == []
    place.rmdir()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("moment", "number"), [(0.7, signal.SIGINT), (1.2, signal.SIGTERM), ("Failover to node2 completed", signal.SIGINT)]
)
@pytest.mark.parametrize("options", STAGES)
def test_interrupted_demo_cleans_up(
    place: Path, options: list[str], moment: float | str, number: signal.Signals
) -> None:
    """At a moment of the start, in seconds, and at moments of the story, by the line that it has just printed."""
    demo = begin(place, *options)
    if isinstance(moment, str):
        assert demo.stdout is not None
        assert any(moment in line for line in demo.stdout), "the demo ended before"
    else:
        time.sleep(moment)
    os.killpg(demo.pid, number)
    demo.communicate(timeout=30)
    assert demo.returncode in (130, -number), "it was not interrupted"
    wait_until_removed(place)


@pytest.mark.slow
@pytest.mark.parametrize("options", STAGES)
def test_cluster_is_removed_when_the_demo_is_killed(place: Path, options: list[str]) -> None:
    demo = begin(place, *options)
    assert any("Cutting the power" in line for line in demo.stdout), "the demo ended before"
    demo.kill()
    demo.communicate(timeout=30)
    wait_until_removed(place)


@pytest.mark.long(seconds=40, watches=("lab/demo/", "lab/kept.py", "lab/loopback.py"))
@pytest.mark.timeout(400)
@pytest.mark.parametrize("options", STAGES)
def test_kept_cluster_fences_after_the_demo_has_exited(place: Path, options: list[str]) -> None:
    demo = begin(place, "--keep", *options)
    try:
        out, err = demo.communicate(timeout=200)
        assert demo.returncode == 0, err
        steps = ("crm configure", "stonith:fence_lab", "has reset node1", "of downtime", " fenced", "deadtime 3 s")
        assert re.search(".*".join(steps), out, re.DOTALL), out
        assert lab_command(place, "kill", "node1").stdout == "node1 is off\n"
        deadline = time.monotonic() + 100
        while NODES[1] not in lab_command(place, "enter", "node3", "crm_resource", "--locate", "-r", "web").stdout:
            assert time.monotonic() < deadline
        assert lab_command(place, "enter", "node2", "sh", "-c", 'test "$PWD" = ~').returncode == 0
        refused = lab_command(place, "cut", "node9")
        assert (refused.returncode, refused.stderr) == (
            1, "lab: unknown node 'node9': expected one of node1, node2, node3\n",
        )  # fmt: skip
    finally:
        lab_command(place, "stop")
    wait_until_removed(place)


@pytest.mark.lab
@pytest.mark.skipif(available() != "", reason="no lab")
def test_stop_removes_a_lab_that_has_no_owner_process(place: Path) -> None:
    program = "import lab.namespaces.lab as m; x = m.Lab.create(['n1']); x.boot(); x.client.boot(); x.write_kept()"
    subprocess.run([sys.executable, "-c", program], env={**os.environ, "TMPDIR": str(place)}, check=True)
    assert "no longer running" in lab_command(place, "kill", "n1").stderr
    assert lab_command(place, "stop").returncode == 0
    wait_until_removed(place)


@pytest.mark.long(seconds=25, watches=("lab/demo/", "lab/console.py", "console/web/peer_console_client.py"))
@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
def test_loopback_console_shows_the_history_of_all_nodes(tmp_path: Path) -> None:
    stage = LoopbackDemo(NODES, EXAMPLE)
    try:
        stage.start(NODES)
        address, jar = stage.console(NODES[0]), str(tmp_path / "jar")
        get = ["curl", "-sSkL", "--noproxy", "*", "-b", jar, "-c", jar]
        subprocess.run([*get, address], capture_output=True, check=True)
        page, deadline = "", time.monotonic() + 60
        while (
            "no response" in page or not re.search("Cluster members: .* and ", page)
        ) and time.monotonic() < deadline:
            page = subprocess.check_output([*get, f"{address.partition('/enter')[0]}/history"], text=True)
        for name in NODES:
            assert re.search(f"History from {name} before .* is missing: the log has no earlier entries", page), page
    finally:
        stage.close()


@pytest.mark.long(seconds=30, watches=("lab/demo/", "lab/loopback.py", "manage/access/remote_users.py"))
@pytest.mark.skipif(available() != "", reason="needs root")
@pytest.mark.parametrize("kind", [LoopbackDemo, pytest.param(NamespaceDemo, marks=pytest.mark.lab)])
def test_the_manuals_commands_add_a_user_without_ssh(kind: type[DemoCluster]) -> None:
    with closing(kind(NODES, EXAMPLE)) as cluster:
        if kind is LoopbackDemo:
            assert cluster.command(NODES[0], "sh", "-c", "command -v ssh").startswith(str(cluster.directory))
        _start_with_service(cluster)
        cluster.console(NODES[0])
        cluster.command(NODES[0], "crm", "cluster", "remote", "password", "alice", stdin="open sesame 42\n")
        cluster.command(NODES[0], "crm", "cluster", "remote", "role", "alice", "operate")
        cluster.command(NODES[0], "crm", "cluster", "remote", "copy")
        assert "alice" in (cluster.directories(NODES[2]).remote / USERS).read_text()


@pytest.mark.long(seconds=25, watches=("lab/demo/", "lab/loopback.py", "ocf/anything.py"))
def test_a_loopback_resource_belongs_to_one_node_and_ends_with_the_cluster() -> None:
    with closing(LoopbackDemo(NODES, EXAMPLE)) as cluster:
        _start_with_service(cluster)
        job = f"job ocf:pacekeeper:anything binfile=/bin/sleep cmdline_options=120 user={getpass.getuser()}"
        cluster.command(NODES[0], "crm", "-w", "configure", "primitive", *job.split(), "op", "monitor", "interval=2s")
        health = cluster.command(NODES[0], "sh", "-c", "crm cluster health || true")
        [pidfile] = cluster.directory.glob("*/run/anything_job.pid")
        process = processes.process(int(pidfile.read_text()))
    assert "CRITICAL" not in health
    assert not processes.lives(process)


def _start_with_service(cluster: DemoCluster) -> None:
    with closing(StatusRecorder(lambda: cluster.directories(NODES[0]), lambda: None)) as observer:
        start_service(cluster, observer, lambda line: None)
