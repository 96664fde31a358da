"""The CIB size limit is enforced without measuring the whole document on each write."""

from __future__ import annotations

import pytest

from cib.errors import InvalidRequestError
from cib.replica import Replica, ReplicaSettings
from cib.replication.events import ClientWrite, Effect, RoleChanged, WriteDone
from cib.replication.version_history import start
from cib.replication.write_sequencer import COMMIT_TIMER
from cib.requests import Request
from cib.tree import size_limit
from cib.tree.size_limit import MEASURE_EVERY_MS, SizeLimit, size_of
from cib.tree.xml import Element, parse_cib
from cib.typed_views.empty_cib import empty_document
from ipc.size_limits import MIB
from ipc.time_units import Milliseconds
from ipc.timers import TimerFired

LIMIT = 16 * MIB


def document(size: int) -> Element:
    part = b'<x a="%s"/>' % (b"a" * (1000 - len('<x a=""/>')))
    return parse_cib(b"<cib><configuration/><status>%s</status></cib>" % (part * (size // 1000)))


class Measured:
    """Counts how often a document is measured."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.times = 0
        monkeypatch.setattr(size_limit, "size_of", self.measure)

    def measure(self, root: Element) -> int:
        self.times += 1
        return size_of(root)


def test_overwritten_results_never_reach_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    measured, space, small = Measured(monkeypatch), SizeLimit(LIMIT), document(1000)
    for number in range(100_000):
        space.reserve(1000, small, Milliseconds(number))
    assert 1 < measured.times < 12


def test_full_document_rejects_writes_and_is_measured_only_periodically(monkeypatch: pytest.MonkeyPatch) -> None:
    measured, space, large = Measured(monkeypatch), SizeLimit(LIMIT), document(15 * MIB)
    space.reserve(MIB // 2, large, Milliseconds(0))
    for number in range(1000):
        with pytest.raises(InvalidRequestError, match=r"14 MiB including its status, and the space above 15"):
            space.reserve(MIB, large, Milliseconds(number))
    assert measured.times == 1
    space.reserve(0, large, Milliseconds(1000))  # something is deleted
    space.reserve(MIB, document(MIB), Milliseconds(MEASURE_EVERY_MS))
    assert measured.times == 2


def test_full_cib_rejects_tool_writes_but_accepts_cluster_writes() -> None:
    content = empty_document()
    point = start(content.version, content.configuration_digest())
    replica = Replica(ReplicaSettings("n1", 1, document_max=16_000), content, point)
    replica.handle(RoleChanged("dc", "n1", 1, 1, ("n1",), ("n1",), True, True, True), Milliseconds(0))

    def write(number: int, *, at_once: bool) -> int:
        state = f'<node_state id="{number}" uname="{"n" * 5000}"/>'.encode()
        request = Request("create", section="status", xml=state)
        effects: list[Effect] = [
            *replica.handle(ClientWrite(number, (request,), at_once=at_once), Milliseconds(0)),
            *replica.handle(TimerFired(COMMIT_TIMER), Milliseconds(0)),
        ]
        (done,) = [effect for effect in effects if isinstance(effect, WriteDone)]
        return done.outcome.rc

    assert [write(number, at_once=False) for number in range(1, 5)] == [0, 0, 70, 70]
    assert write(5, at_once=True) == 0
