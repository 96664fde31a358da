"""Running agents directly, bypassing the cluster."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from lrmd.messages import AgentName, Operation, OperationStatus
from manage.resources.agents import agent_process
from manage.resources.agents.agent_process import run_agent_locally

SLEEPER = """#!/bin/sh
sleep 99 &
echo $! >"$OCF_RESKEY_file"
wait
"""


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    directory = tmp_path / "resource.d" / "test"
    directory.mkdir(parents=True)
    (directory / "Sleeper").write_text(SLEEPER)
    (directory / "Sleeper").chmod(0o755)
    monkeypatch.setenv("OCF_ROOT", str(tmp_path))
    agent_process.finder.cache_clear()
    yield tmp_path
    agent_process.finder.cache_clear()


def test_timeout_kills_the_agent_and_its_children(root: Path) -> None:
    file = root / "child"
    agent = AgentName("ocf", "test", "Sleeper")
    for limit_ms in (500, 5000, 50_000):  # a slow machine may need more to begin at all
        answered = run_agent_locally(Operation("x", agent, "validate-all", 0, limit_ms, {"file": str(file)}))
        assert answered.status == OperationStatus.TIMEOUT
        assert answered.reason == f"the agent timed out after {limit_ms} ms"
        if file.exists() and file.read_text():
            break
    child = int(file.read_text())
    for _ in range(3000):
        if not Path(f"/proc/{child}").exists() or "Z" in Path(f"/proc/{child}/stat").read_text().split()[2]:
            return
        time.sleep(0.02)
    os.kill(child, 9)
    raise AssertionError("the agent's child goes on")


def test_missing_agent_is_reported_as_by_the_executor(root: Path) -> None:
    answered = run_agent_locally(Operation("x", AgentName("ocf", "test", "Nobody"), "validate-all", 0, 500, {}))
    assert answered.code
    assert "Nobody" in answered.reason


def test_agent_finishes_although_its_daemon_keeps_stdout_open(root: Path) -> None:
    (root / "resource.d/test/Sleeper").write_text('#!/bin/sh\nsleep 99 &\necho $!\necho "mode $(cat)" >/dev/stderr\n')
    ran = run_agent_locally(Operation("x", AgentName("ocf", "test", "Sleeper"), "start", 0, 60_000, {}))
    os.kill(int(ran.out), 9)
    assert (ran.code, ran.status, ran.err) == (0, OperationStatus.DONE, "mode \n")
