"""Tests for move, ban and cleanup, including the removal of move constraints that are no longer needed."""

from __future__ import annotations

import datetime
import io
import time
from pathlib import Path
from typing import ClassVar

import pytest

from crmd.messages import Done
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.tools import crm_resource
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.move_and_ban import ban_from_node, move
from manage.resources.operations.move_constraints import lifetime_end
from manage.resources.operations.resource_move import check_move
from tests.unit.crmsh.resources.test_pending_operations import under_way
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.manage.test_restarting import Cluster


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return Cluster(path)


def test_move_reports_its_constraint_and_the_command_to_remove_it(cluster: Cluster) -> None:
    moved = edit(cluster, lambda copy: move(copy, "db", "beta"))
    assert (moved.constraint, moved.node) == ("cli-prefer-db", "beta")
    assert (moved.remedy.action, moved.remedy.arguments) == ("crm resource clear", ("db",))
    away = edit(cluster, lambda copy: move(copy, "vip"))
    assert (away.constraint, away.left) == ("cli-ban-vip-on-alpha", "alpha")


@pytest.mark.parametrize(
    ("lifetime", "end"),
    [
        ("PT5M", "2026-01-05 10:05:00Z"),
        ("5m", "2026-01-05 10:05:00Z"),
        ("1d", "2026-01-06 10:00:00Z"),
        ("2026-02-01", "2026-02-01 00:00:00Z"),
    ],
)
def test_a_lifetime_is_a_duration_or_a_date(lifetime: str, end: str) -> None:
    assert lifetime_end(lifetime, datetime.datetime(2026, 1, 5, 10, tzinfo=datetime.UTC)) == end


def test_stopped_resource_cannot_be_moved_without_a_target(cluster: Cluster) -> None:
    with pytest.raises(ActionError, match="'db' is running on no node: specify the node to ban it from"):
        edit(cluster, lambda copy: ban_from_node(copy, "db"))


def test_move_to_an_ineligible_node_is_rejected_with_a_reason(cluster: Cluster) -> None:
    def change(copy: WorkingCopy, node: str) -> None:
        check_move(copy, move(copy, "vip", node))

    before = cluster.read()
    with pytest.raises(ActionError, match="'vip' was not moved: it would not run on beta: vip is not on beta because"):
        edit(cluster, lambda copy: change(copy, "beta"))
    with pytest.raises(ActionError, match="it would not run anywhere else: vip is not on beta") as raised:
        edit(cluster, lambda copy: change(copy, ""))
    assert "cli-ban" not in f"{raised.value.text} {raised.value.details}"
    assert cluster.read() == before


def test_command_fails_if_it_does_not_take_effect(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Nothing starts here, whatever is asked for."""
    monkeypatch.setattr("manage.state.command_outcomes.watching.GRACE_S", 0)
    path = tmp_path / "cib.xml"
    off, on = 'in_ccm="false" crmd="offline" join="down" expected="down"', 'in_ccm="true" crmd="online" join="member"'
    path.write_text(TWO_NODES.replace(off, f'{on} expected="member"'))
    told = io.StringIO()
    session = ShellSession(Cluster(path), display="plain", out_stream=io.StringIO(), err_stream=told)
    session.path = [LEVEL]
    assert not run_line(session, "resource move site beta")
    assert "ERROR: 'site' was not moved to beta: 'site' runs only partly on alpha;" in told.getvalue()
    assert b"cli-prefer" not in path.read_bytes()
    assert not run_line(session, "resource restart db")
    assert "ERROR: the restart of db failed: db is down: it is scheduled to start on beta" in told.getvalue()


def test_cleanup_of_a_member_covers_its_group_unless_forced(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    asked = []

    class Cleaning(Cluster):
        def cleanup(self, resource: str, *_where: object, **_how: object) -> Done:
            asked.append(resource)
            return Done(1, "forgotten")

    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    session = ShellSession(Cleaning(path), display="plain", out_stream=io.StringIO(), err_stream=io.StringIO())
    session.path = [LEVEL]
    monkeypatch.setattr(crm_resource, "open_backend", lambda: Cleaning(path))
    for line in ("cleanup web", "refresh web alpha", "cleanup web force", "refresh web alpha force"):
        assert run_line(session, f"resource {line}")
    for line in ("-C -r web -N alpha", "-R -r web -N alpha --force"):
        assert crm_resource.main(line.split()) == 0
    assert asked == ["site", "site", "web", "web", "site", "web"]
    assert capsys.readouterr().out.splitlines() == [f"Cleaned up {name} on alpha" for name in ("vip", "web", "web")]


def test_cleanup_waits_for_pending_operations_up_to_their_timeout(tmp_path: Path) -> None:
    class Cleaning(Cluster):
        limits: ClassVar[list[int]] = []

        def cleanup(self, resource: str, node: str, *, refresh: bool, limit_ms: int, abandon: bool) -> Done:
            self.limits.append(limit_ms)
            return Done(1, "forgotten")

    path = tmp_path / "cib.xml"
    path.write_text(under_way("start", int(time.time()) - 20))
    told = io.StringIO()
    session = ShellSession(Cleaning(path), display="plain", out_stream=io.StringIO(), err_stream=told)
    session.path = [LEVEL]
    for name in ("site", "db"):
        assert run_line(session, f"resource cleanup {name}")
    assert Cleaning.limits == [60_000, 0]
    assert told.getvalue().count("waiting for a pending operation: alpha: starting web (20 s") == 1
