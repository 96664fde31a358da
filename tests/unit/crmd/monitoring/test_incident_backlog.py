"""Tracing the causes of incidents yields to a recovery, but not indefinitely."""

from types import SimpleNamespace

import pytest

from crmd.incidents.recorder import BACKLOG_MS, IncidentRecorder
from pengine.causes.incident_events import Interruption
from pengine.wire import LoadDocument, Seen, Trace, decode_reply, encode_request
from pengine.worker import Worker
from tests.unit.crmd.monitoring.test_incidents import done, mail, watching
from tests.unit.crmsh.samples import TWO_NODES


@pytest.mark.parametrize(("span_ms", "is_traced"), [(BACKLOG_MS, False), (BACKLOG_MS + 1, True)])
def test_a_cluster_that_is_never_idle_traces_a_growing_backlog(span_ms, is_traced):
    recorder = IncidentRecorder("n1", 1000)
    recorder.state, recorder.seen = SimpleNamespace(idle=False), Seen()
    untraced = tuple(Interruption("web", "n1", at, at) for at in (5000, 5000 + span_ms))

    request = recorder.trace(SimpleNamespace(untraced=untraced, is_recovering=True))

    assert request == (Trace(untraced) if is_traced else None)


def test_backlog_stays_bounded_if_every_search_is_interrupted():
    worker, chronicle, ended = Worker(), watching(), []
    for at in range(60_000, 41 * 60_000, 60_000):
        worker.handle(encode_request(LoadDocument(TWO_NODES.encode(), at - 5000)))
        facts = [done(at, "stop", "n3"), done(at + 200, "start", "n3")]
        ended += chronicle.update(facts, [mail("n3")], at + 500, changed_at=at, is_idle=False, quorate=True)
        answer = decode_reply(worker.handle(encode_request(Trace(chronicle.untraced))))
        assert not answer.trouble
        ended += chronicle.traced(answer.causes)
        assert len(chronicle.open) <= 12
    assert len(ended) + len(chronicle.open) == 40
