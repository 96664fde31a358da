"""Computes the cluster summary once per change and shares it between all browsers of a user."""

from __future__ import annotations

import asyncio
import time

import msgspec

from ipc.tool_error import Failure
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.cluster_subscription import ClusterFeed
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.overview import overview
from manage.health import assessment

RESTS = 3
"""The pause between summaries, as a multiple of the last one's run time. It leaves CPU time to the cluster."""
SETTLE_S = 0.05
"""The delay that batches changes arriving close together."""


class FeedState(msgspec.Struct, frozen=True):
    """A cluster summary as JSON.

    `name` identifies this version of the summary, and is empty until data is available.
    """

    number: int = -1
    """The number of the last cluster change included."""
    name: str = ""
    data: bytes = b""


class UserFeed:
    """The live cluster state for one user. `used_at` is the monotonic time of its last use."""

    def __init__(self, follower: ClusterFeed, engine: PageThread) -> None:
        self.follower = follower
        self.watcher = SnapshotCache(follower, assessment, follower.outline)
        self.streams = 0
        self.used_at = 0.0
        self._engine = engine
        self._state = FeedState()
        self._making: asyncio.Task[None] | None = None
        self._rests_until = 0.0

    async def state(self, after: int = -1) -> FeedState:
        """Wait until the cluster's change counter has passed `after`, then return the latest cluster summary."""
        await self.follower.until(lambda: self.follower.number != after)
        while self._state.number != self.follower.number:
            if self._making is None:
                self._making = asyncio.create_task(self._make())
            await asyncio.shield(self._making)  # Other streams share this task.
            if self._state.number != after:
                break  # A constantly changing cluster would otherwise keep this loop running.
        return self._state

    async def _make(self) -> None:
        try:
            await asyncio.sleep(max(SETTLE_S, self._rests_until - time.monotonic()))
            number, began = self.follower.number, time.monotonic()
            name, data = await self._engine.run(self._read)
            now = time.monotonic()
            self._state, self._rests_until = FeedState(number, name, data), now + RESTS * (now - began)
        finally:
            self._making = None

    def _read(self) -> tuple[str, bytes]:
        try:
            snapshot = self.watcher.overview()
            found = overview(snapshot)
        except Failure:
            return "", b""
        return (snapshot.contact.state if snapshot.contact is not None else "", msgspec.json.encode(found))
