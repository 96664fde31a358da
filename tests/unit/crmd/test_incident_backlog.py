"""Tracing the causes of incidents yields to a recovery, but not indefinitely."""

from types import SimpleNamespace

import pytest

from crmd.incidents.recorder import BACKLOG_MS, IncidentRecorder
from pengine.causes.incident_events import Interruption
from pengine.wire import Seen, Trace


@pytest.mark.parametrize(("span_ms", "is_traced"), [(BACKLOG_MS, False), (BACKLOG_MS + 1, True)])
def test_a_cluster_that_is_never_idle_traces_a_growing_backlog(span_ms, is_traced):
    recorder = IncidentRecorder("n1", 1000)
    recorder.state, recorder.seen = SimpleNamespace(idle=False), Seen()
    untraced = tuple(Interruption("web", "n1", at, at) for at in (5000, 5000 + span_ms))

    request = recorder.trace(SimpleNamespace(untraced=untraced, is_recovering=True))

    assert request == (Trace(untraced) if is_traced else None)
