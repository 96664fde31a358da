"""Looks up users' Unix groups for ACL checks without blocking on an unavailable directory service."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable

from ipc.access.user_groups import groups_of

HOLDS_S = 60.0
ANSWER_S = 2.0
"""The lookup timeout, after which cached groups or none are used. This is safe because the controller enforces ACLs."""


class Groups:
    """A cache of users' group memberships."""

    def __init__(self) -> None:
        self._known: dict[str, tuple[float, tuple[str, ...]]] = {}
        self._asking: dict[str, asyncio.Task[None]] = {}

    async def lookup(self, users: Iterable[str]) -> dict[str, tuple[str, ...]]:
        """Return the groups of each user."""
        names, now = list(users), time.monotonic()
        old = [name for name in names if self._known.get(name, (0.0, ()))[0] <= now]
        for name in old:
            if name not in self._asking:
                self._asking[name] = asyncio.create_task(self._ask(name))
        if old:
            await asyncio.wait([self._asking[name] for name in old], timeout=ANSWER_S)
        return {name: self._known.get(name, (0.0, ()))[1] for name in names}

    async def _ask(self, name: str) -> None:
        try:
            found = await asyncio.to_thread(groups_of, name)
            self._known = {each: told for each, told in self._known.items() if told[0] > time.monotonic()}
            self._known[name] = (time.monotonic() + HOLDS_S, found)
        finally:
            del self._asking[name]
