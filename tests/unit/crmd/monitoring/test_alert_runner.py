"""Alert agents run in the background, with a concurrency limit and a timeout."""

import asyncio
import os
import socket
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from cib.document import Document
from crmd.alerts import dispatcher, worker
from crmd.alerts.agent_runner import MARK, MARK_PREFIX, AlertEnded, AlertRun, run
from crmd.alerts.dispatcher import AlertDispatcher
from crmd.events import CibReplaced, ExecutorGone
from ipc.files.node_directories import NodeDirectories
from lab.namespaces.waiting import wait_for
from tests.unit.crmd.monitoring.test_alerts import document, pairs, view

WAIT_S = 60


@pytest.fixture
def place() -> Iterator[Path]:
    """A directory that whoever the alerts are run as can use; those of pytest are for one user."""
    with tempfile.TemporaryDirectory() as name:
        path = Path(name)
        path.chmod(0o777)
        yield path


def script(place: Path, text: str, name: str = "agent") -> str:
    path = place / name
    path.write_text(text)
    path.chmod(0o755)
    return str(path)


def wanted(path: str, timeout_ms: int = 30_000, **environment: str) -> AlertRun:
    return AlertRun(1, "a", path, timeout_ms, {"PATH": os.defpath, **environment})


def marked() -> list[int]:
    """Processes that some alert of this test has started."""
    mark, found = f"{MARK}={MARK_PREFIX}".encode(), []
    for path in Path("/proc").glob("[0-9]*/environ"):
        try:
            if mark in path.read_bytes():
                found.append(int(path.parent.name))
        except OSError:
            continue
    return found


def test_output_and_exit_status_are_captured(place: Path) -> None:
    ended = run(wanted(script(place, '#!/bin/sh\necho "$greeting"; echo why >&2; exit 3\n'), greeting="hello"))
    assert (ended.problem, ended.output) == ("exit code 3", "hello\nwhy\n")


def test_script_without_shebang_is_run_by_the_shell(place: Path) -> None:
    assert run(wanted(script(place, "echo here\n"))).output == "here\n"


def test_unusable_agent_is_reported_without_an_internal_error(place: Path) -> None:
    assert "No such file" in run(wanted(str(place / "nothing"))).problem
    assert "Permission denied" in run(wanted(str(place))).problem


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give up rights")
def test_agent_does_not_run_as_root(place: Path) -> None:
    assert run(wanted(script(place, "#!/bin/sh\nid -un\n"))).output.strip() in ("hacluster", "nobody")


def test_hung_agent_is_killed_with_its_children(place: Path) -> None:
    text = "#!/bin/sh\nsetsid sh -c 'sleep 300 & sleep 300' &\nyes | tail -c 100000\n"
    ended = run(wanted(script(place, text), timeout_ms=500))
    assert ended.problem == "timed out after 500 ms and was killed"
    wait_for("the processes have exited", lambda: not marked(), WAIT_S)


def test_background_children_do_not_delay_completion(place: Path) -> None:
    begun = time.monotonic()
    assert run(wanted(script(place, "#!/bin/sh\nsleep 5 &\n"))).problem == ""
    assert time.monotonic() - begun < 4


def told(place: Path, configured: str, views: int, notes: list, until: int) -> list[str]:
    """Let a node come and go so many times; returns the lines that the agents wrote."""
    lines, path = (
        place / "lines",
        script(place, '#!/bin/sh\necho "$CRM_alert_node_sequence $CRM_alert_desc" >>"$CRM_alert_recipient"\n'),
    )

    def written() -> list[str]:
        return lines.read_text().splitlines() if lines.exists() else []

    async def live() -> None:
        directories = NodeDirectories.from_environment({"PACEKEEPER_RUN_DIR": str(place)})
        alerts = AlertDispatcher("n1", directories, notes.append)
        running = asyncio.create_task(alerts.run())
        cib: Document = document(configured.format(path=path, lines=lines))
        alerts.observe(ExecutorGone(), [CibReplaced((0, 1, 0))], cib, is_dc=False)
        alerts.observe(view(("n1", 1)), [], cib, is_dc=False)
        for number in range(views):
            members = (("n1", 1), ("n2", 1)) if number % 2 == 0 else (("n1", 1),)
            alerts.observe(view(*members), [], cib, is_dc=False)
        await asyncio.sleep(0)
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)

    asyncio.run(live())
    wait_for(f"{until} lines are written; notes: {notes}", lambda: len(written()) >= until, WAIT_S)
    return written()


ALERT = '<alert id="a" path="{path}"><recipient id="r" value="{lines}"/></alert>'


def test_pending_alerts_are_delivered_after_the_controller_exits(place: Path) -> None:
    assert sorted(told(place, ALERT, 2, [], until=2)) == ["1 member", "2 lost"]


def test_excess_alerts_are_dropped_and_logged(place: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(dispatcher, "MAX_OPEN", 3)
    notes: list = []
    assert len(told(place, ALERT, 6, notes, until=3)) == 3
    assert [note.event for note in notes if note.level == "warning" and note.event != "alert.user"] == ["alert.dropped"]


def test_a_failed_agent_does_not_log_its_credentials(place: Path) -> None:
    path = script(place, '#!/bin/sh\necho "$CRM_alert_recipient refused $token"; exit 1\n')
    recipient = '<recipient id="r" value="https://chat.example/hush"/>'
    cib = document(f'<alert id="a" path="{path}">{pairs("instance_attributes", "i", token="hush2")}{recipient}</alert>')

    async def live() -> str:
        notes: asyncio.Queue = asyncio.Queue()
        directories = NodeDirectories.from_environment({"PACEKEEPER_RUN_DIR": str(place)})
        alerts = AlertDispatcher("n1", directories, notes.put_nowait)
        running = asyncio.create_task(alerts.run())
        alerts.observe(ExecutorGone(), [CibReplaced((0, 1, 0))], cib, is_dc=False)
        for members in ([("n1", 1)], [("n1", 1), ("n2", 1)]):
            alerts.observe(view(*members), [], cib, is_dc=False)
        async with asyncio.timeout(WAIT_S):
            while (note := await notes.get()).event != "alert.failed":
                pass
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        return note.text

    assert asyncio.run(live()).endswith("(https://chat.example/****** refused ******)")


def test_concurrency_is_limited() -> None:
    ours, theirs = socket.socketpair()
    lock, now, most = threading.Lock(), 0, 0

    def perform(run: AlertRun) -> AlertEnded:
        nonlocal now, most
        with lock:
            now += 1
            most = max(most, now)
        time.sleep(0.05)
        with lock:
            now -= 1
        return AlertEnded(run.sequence, run.alert, "", "", 50)

    serving = threading.Thread(target=worker.serve, args=(theirs, perform, lambda: None))
    serving.start()
    with ours, ours.makefile("rb") as answers:
        for number in range(3 * worker.AT_ONCE):
            ours.sendall(msgspec.json.encode(AlertRun(number, "a", "/a", 1, {})) + b"\n")
        told = {msgspec.json.decode(answers.readline(), type=AlertEnded).sequence for _ in range(3 * worker.AT_ONCE)}
        ours.shutdown(socket.SHUT_WR)
    serving.join(WAIT_S)
    assert told == set(range(3 * worker.AT_ONCE))
    assert most == worker.AT_ONCE


def test_no_alert_agent_outlives_a_node_stop(place: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "_exit", lambda _code: None)
    monkeypatch.setattr(worker, "EXIT_GRACE_S", 0.0)
    begun = place / "begun"
    wanted_one = wanted(script(place, f"#!/bin/sh\ntouch {begun}\nsleep 300\n"))
    running = threading.Thread(target=run, args=(wanted_one,))
    running.start()
    wait_for("the agent has begun", begun.exists, WAIT_S)
    worker.give_up()
    running.join(WAIT_S)
    assert not running.is_alive()
