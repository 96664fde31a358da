"""Tests for the display of pending operations in each `crm_mon` output format."""

from __future__ import annotations

import io
import json
import time
from pathlib import Path
from typing import cast
from unittest.mock import Mock

import pytest

from crmd.client import Client
from crmd.client_errors import ClientError
from crmd.messages import ClusterState, FenceRecord
from crmsh.tools import crm_mon
from ipc import exit_codes
from manage.cib_backend import FileBackend
from manage.procedures.wait_idle import wait_until_idle
from manage.state.status.pending_actions import describe_pending
from manage.state.status.reader import read_status
from stonith.messages import FencingState
from tests.unit.crmsh.samples import TWO_NODES

OPERATIONS = '<operations><op id="web-s" name="start" interval="0" timeout="60s"/></operations>'


def under_way(task: str, since: int, interval: int = 0, more: str = "") -> str:
    """Two nodes, one of which is at an operation of `web`."""
    head, tail = TWO_NODES.split('<lrm_rsc_op id="web_last_0"')
    entry = (
        f'<lrm_rsc_op id="web_last_0" operation_key="web_{task}_{interval}" operation="{task}" call-id="-1" '
        f'rc-code="193" op-status="-1" interval="{interval}" transition-key="3:1:0:x" '
        f'transition-magic="-1:193;3:1:0:x" last-rc-change="{since}" {more}/>'
    )
    text = head + entry + tail[tail.index("/>") + 2 :]
    primitive = '<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"'
    return text.replace(f"{primitive}/>", f"{primitive}>{OPERATIONS}</primitive>")


class Asked:
    """A controller that is having a node fenced."""

    def state(self) -> ClusterState:
        return ClusterState(
            0, "alpha", "alpha", "S_TRANSITION_ENGINE", 1, ("alpha",), True, "majority", True, (0, 5, 2)
        )

    def fence_history(self) -> tuple[FenceRecord, ...]:
        asked = int(time.time()) - 8
        return (FenceRecord("beta", "off", FencingState.PENDING, "alpha", "alpha", "ipmi", "crmd", 0, asked_at=asked),)


class Running(FileBackend):
    """A running cluster whose CIB is a file."""

    live = True

    def client(self) -> Client:
        return cast(Client, Asked())


def shown(cib: Path, *options: str, live: bool = True) -> str:
    out, err = io.StringIO(), io.StringIO()
    backend = Running(str(cib)) if live else FileBackend(str(cib))
    assert crm_mon.run(["-1", *options], backend, out, err, colours=False) == 0, err.getvalue()
    return out.getvalue()


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(under_way("start", int(time.time()) - 12))
    return path


def test_progress_of_a_wait_names_the_running_operation(cib: Path) -> None:
    answers = [ClientError(exit_codes.TIMEOUT, "not idle"), None]
    backend, events = Running(str(cib)), []
    backend.client = lambda: Mock(wait_idle=Mock(side_effect=[answers.pop(0)]))
    wait_until_idle(backend, events.append)
    assert events[0].plans[0] == "start web on alpha"


def test_status_shows_running_and_waiting_actions(cib: Path) -> None:
    text = shown(cib)
    assert "In Progress:\n  * alpha: starting web (12 s, timeout 1 min)\n" in text.replace("(13 s", "(12 s")
    assert "  * waiting for beta to be fenced by ipmi on alpha (8 s)\n" in text.replace("(9 s", "(8 s")
    assert "Starting alpha" in text
    assert "In Progress" not in shown(cib, "--exclude=activity")


def test_status_of_a_file_adds_nothing_to_pacemakers_output(cib: Path) -> None:
    text = shown(cib, live=False)
    assert "Starting alpha" in text
    assert "In Progress" not in text


def test_every_output_format_includes_pending_operations(cib: Path) -> None:
    xml = shown(cib, "--output-as=xml")
    assert 'pending="Starting"' in xml
    assert (
        '<operation_history call="-1" task="start" rc="193" rc_text="No exit status available" last-rc-change=' in xml
    )
    assert "<li>alpha: starting web (1" in shown(cib, "--output-as=html")
    (operation,) = json.loads(shown(cib, "--output-as=json"))["under_way"]
    assert (operation["node"], operation["resource"], operation["task"]) == ("alpha", "web", "start")
    assert operation["limit_ms"] == 60_000


@pytest.mark.parametrize(
    ("task", "interval", "more", "said"),
    [
        ("stop", 0, "", "stopping web"),
        ("monitor", 0, "", "probing web"),
        ("monitor", 10_000, "", "monitoring web"),
        ("migrate_to", 0, 'migrate_source="alpha" migrate_target="beta"', "migrating web to beta"),
        (
            "migrate_from",
            0,
            'migrate_source="beta" migrate_target="alpha"',
            "completing the migration of web from beta",
        ),
    ],
)
def test_each_operation_type_has_a_description(task: str, interval: int, more: str, said: str) -> None:
    status = read_status(under_way(task, 1767600000, interval, more).encode(), 1767600005)
    assert describe_pending(status, 1767600005) == [f"alpha: {said} (5 s, timeout 20 s)"]
