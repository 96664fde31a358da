"""The DC tests the fence devices daily and sends alerts for new failures."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime

import pytest

from cib.document import Document
from crmd.alerts.events import AlertEvent
from crmd.daemon.daily_fencing_check import DailyFencingCheck
from crmd.messages import CheckFencing, ClientReply, ClusterState, Failed, FencingChecked
from ipc.log.record import Note
from stonith.messages import DeviceAnswer
from tests.unit.crmd.stack import cib, option

AT_FOUR = datetime(2024, 5, 6, 4, 0, 30, tzinfo=UTC)


class Cluster:
    """A cluster of n1, which is the DC, and n2, as the check sees it."""

    def __init__(
        self,
        options: str = "",
        *,
        dc: str = "n1",
        fencing: bool = True,
        replies: dict[str, ClientReply] | None = None,
    ) -> None:
        self.clock = AT_FOUR
        self.events: list[AlertEvent] = []
        self.notes: list[Note] = []
        self._replies = replies or {}
        state = ClusterState(0, "n1", dc, "S_IDLE", 1, ("n1", "n2"), True, "", True, (0, 1, 0))
        document = Document.from_bytes(cib(stonith=fencing, options=options, nodes=("n1", "n2")).encode())
        self.check = DailyFencingCheck(
            lambda: (state, document), self._ask, self.events.extend, self.notes.append, lambda: self.clock
        )

    def _ask(self, request: CheckFencing) -> None:
        reply = self._replies[request.node]
        asyncio.get_running_loop().call_soon(self.check.on_reply, type(reply)(request.id, *_rest(reply)))


def _rest(reply: ClientReply) -> list[object]:
    return [getattr(reply, name) for name in reply.__struct_fields__[1:]]


def test_check_runs_daily_at_the_configured_time() -> None:
    it = Cluster()
    it.clock = AT_FOUR.replace(hour=3)
    assert not it.check.is_due()
    it.clock = AT_FOUR
    assert it.check.is_due()
    assert not it.check.is_due()
    it.clock = AT_FOUR.replace(day=7)
    assert it.check.is_due()


@pytest.mark.parametrize(
    ("options", "dc", "due"),
    [
        (option("fencing-check-time", "never"), "n1", False),
        (option("fencing-check-time", "16:00"), "n1", False),
        (option("fencing-check-time", "4:00"), "n1", True),
        ("", "n2", False),
    ],
)
def test_check_runs_on_the_dc_when_enabled(options: str, dc: str, due: bool) -> None:
    assert Cluster(options, dc=dc).check.is_due() is due


def test_without_fencing_there_is_nothing_to_check() -> None:
    assert not Cluster(fencing=False).check.is_due()


def test_new_failures_and_unfenceable_nodes_trigger_alerts() -> None:
    replies: dict[str, ClientReply] = {
        "n1": FencingChecked(
            0,
            "n1",
            (
                DeviceAnswer("power", "", True, "answers", 5),
                DeviceAnswer("power", "n2", False, "no such outlet", 5, worse=True),
            ),
            1,
        ),
        "n2": FencingChecked(
            0, "n2", (DeviceAnswer("power", "", True, "answers", 5), DeviceAnswer("power", "n1", True, "on", 5)), 1
        ),
    }
    it = Cluster(replies=replies)
    asyncio.run(it.check.check())
    assert [(event.kind, event.values["node"], event.values["desc"]) for event in it.events] == [
        ("fencing", "n2", "fencing device power fails for n2 (tested from n1): no such outlet"),
        ("fencing", "n2", "no working device can fence n2: if the node fails, its services will not fail over"),
    ]


def test_known_failures_do_not_alert_again_and_failed_checks_are_logged() -> None:
    bad = FencingChecked(0, "n1", (DeviceAnswer("power", "", False, "refused", 5),), 1)
    it = Cluster(replies={"n1": bad, "n2": Failed(0, 75, "n2: its executor is not there")})
    asyncio.run(it.check.check())
    assert it.events == []
    assert [note.event for note in it.notes] == ["fencing.unchecked", "fencing.check"]
