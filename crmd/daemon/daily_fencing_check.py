"""Checks the fence devices from every member once a day, and sends alerts about new problems.

The DC runs the check. Without it, a broken device would go unnoticed until a node had to be fenced.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from datetime import date, datetime

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options, nodes
from cib.document import Document
from crmd.alerts.events import AlertEvent, fencing_check_event
from crmd.messages import CheckFencing, ClientReply, ClusterState, Failed, FencingChecked
from crmd.recorded.fencer_adapter import devices_of
from ipc.log.record import Note
from stonith.messages import DeviceAnswer
from stonith.unfenceable_nodes import device_troubles, nodes_without_fencing

CHECK_CLIENT = -1
"""The internal client number of the daily check. Real connections are numbered from 1."""
LONGEST_S = 600.0
"""How long to wait for a member before skipping it."""
NEVER = "never"


class DailyFencingCheck:
    """Schedules and runs the daily check of the fence devices."""

    def __init__(
        self,
        now: Callable[[], tuple[ClusterState, Document]],
        ask: Callable[[CheckFencing], None],
        tell: Callable[[list[AlertEvent]], None],
        note: Callable[[Note], None],
        clock: Callable[[], datetime] = lambda: datetime.now().astimezone(),
    ) -> None:
        """Set up the daily check of the fence devices.

        `ask` submits a client request, `tell` sends alerts, and `clock` returns the local time.
        """
        self._now = now
        self._ask = ask
        self._send_alerts = tell
        self._note = note
        self._clock = clock
        self._last = 0
        self._open: dict[int, asyncio.Future[ClientReply]] = {}
        self._done_on: date | None = None

    async def run(self) -> None:
        """Run the daily fence device check whenever it is due.

        The schedule is evaluated every minute, because `fencing-check-time` or the system time may change, or another
        node may become the DC.
        """
        while True:
            if self.is_due():
                await self.check()
            await asyncio.sleep(60 - self._clock().second)

    def is_due(self) -> bool:
        """Return whether this node must run the daily fence device check now.

        The result is True at most once a day, and only on the DC.
        """
        state, document = self._now()
        options = cluster_options(document)
        at, now = EffectiveOptions(options.values).text("fencing-check-time"), self._clock()
        if at == NEVER or state.dc != state.node or not options.stonith_enabled or self._done_on == now.date():
            return False
        if at.zfill(5) != f"{now:%H:%M}":
            return False
        self._done_on = now.date()
        return True

    def on_reply(self, reply: ClientReply) -> None:
        """Pass a node's fence device test result to the daily check, which is waiting for it."""
        waiting = self._open.pop(reply.id, None)
        if waiting is not None and not waiting.done():
            waiting.set_result(reply)

    async def check(self) -> None:
        """Have every cluster node test the fence devices, and send alerts for new problems."""
        answers: dict[str, tuple[DeviceAnswer, ...]] = {}
        # Check sequentially, because most devices allow only one session at a time.
        for member in self._now()[0].members:
            match await self._check_member(member):
                case FencingChecked(answers=told):
                    answers[member] = told
                case Failed(text=text):
                    self._note(Note("notice", "fencing.unchecked", f"the fencing devices were not checked: {text}"))
        events = self._events(answers)
        for event in events:
            self._note(Note("warning", "fencing.check", event.values["desc"], {"node": event.values["node"]}))
        if answers and not events:
            self._note(Note("info", "fencing.check", "the daily check of the fencing devices found no new problems"))
        self._send_alerts(events)

    async def _check_member(self, member: str) -> ClientReply:
        self._last += 1
        waiting = self._open[self._last] = asyncio.get_running_loop().create_future()
        self._ask(CheckFencing(self._last, member))
        try:
            async with asyncio.timeout(LONGEST_S):
                reply: ClientReply = await waiting
                return reply
        except TimeoutError:
            return Failed(0, 0, f"{member} did not answer within {LONGEST_S:g} s")

    def _events(self, answers: dict[str, tuple[DeviceAnswer, ...]]) -> list[AlertEvent]:
        """Return an alert for each new fence device problem.

        If there is any new problem, also return an alert for each node that no working device can fence.
        """
        events = [
            fencing_check_event(trouble.target or ",".join(trouble.members), trouble.sentence)
            for trouble in device_troubles(answers, only_new=True)
        ]
        if not events:
            return []
        document = self._now()[1]
        names = [node.uname for node in nodes(document) if node.kind == "member"]
        return events + [
            fencing_check_event(
                name, f"no working device can fence {name}: if the node fails, its services will not fail over"
            )
            for name in nodes_without_fencing(names, devices_of(document, concurrent=True).levels, answers)
        ]
