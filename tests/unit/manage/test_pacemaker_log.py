"""Parsing of the Pacemaker logs in a cluster report."""

from __future__ import annotations

import pytest

from manage.state.history.log_entry import read_entry
from manage.state.history.timeline_builder import build_timeline

FAILED = "Result of start operation for web on n2: error (no disk) | graph action confirmed"


@pytest.mark.parametrize(
    "line",
    [
        f"Mar 01 10:00:01.123 n2 pacemaker-controld  [1234] (log_executor_event) \terror: {FAILED}",
        f"Mar 01 10:00:01 n2 pacemaker-controld  [1234] (log_executor_event@controld_execd.c:2) \terror: {FAILED}",
        f"Mar  1 10:00:01 n2 pacemaker-controld[1234]:  error: {FAILED}",
        f"2026-03-01T10:00:01.123456+01:00 n2 pacemaker-controld[1234]:  error: {FAILED}",
    ],
)
def test_failure_event_names_its_resource(line: str) -> None:
    entry = read_entry(5, "n2", line)
    assert (entry.process, entry.level, entry.text) == ("pacemaker-controld", "error", FAILED)
    (one,) = build_timeline("n2", [entry], lambda: ())
    assert (one.kind, one.level, one.resources, one.nodes) == ("failure", "wrong", ("web",), ("n2",))
