"""A cluster-wide lock for changes of the node list, addresses, keys and timeouts.

A joining node receives a copy of the cluster's files before it is a member. It would miss any change made in between.

A process claims the lock by setting a private node attribute, and holds it if it then sees no other claim. The DC sends
each attribute change to all members before it answers, so of two claimants at least one sees the other. Private
attributes survive a change of the DC and disappear with their node. The holder keeps changing its claim, so that the
claim of a killed process can be recognized without comparing clocks.
"""

from __future__ import annotations

import os
import random
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from crmd.client import Client, ClientError
from crmd.peer_messages import PRIVATE_ATTRIBUTES
from ipc import exit_codes

PREFIX = "membership-lock-"
RENEW_S = 5.0
STALE_S = 60.0
"""A claim that stays unchanged for this long is abandoned. A renewal can wait 30 seconds for a new DC."""
WAIT_S_MAX = 1800.0


def pause() -> None:
    """Sleep before the next attempt to take the lock, for a random time so that competing processes do not collide
    again.
    """
    time.sleep(random.uniform(0.3, 1.5))


class MembershipLock:
    """One process's handle on the cluster-wide lock that serialises membership changes such as joins.

    Methods raise ClientError unless stated otherwise.
    """

    def __init__(
        self, purpose: str, connect: Callable[[], Client] = Client.connect, clock: Callable[[], float] = time.monotonic
    ) -> None:
        """Create a handle on the membership lock without acquiring it.

        `purpose`, such as "the join of n3", is shown to users who wait for the lock.
        """
        self._purpose, self._connect, self._clock = purpose, connect, clock
        self._name = PREFIX + os.urandom(6).hex()
        self._deadline = clock() + WAIT_S_MAX
        self._first_seen: dict[tuple[str, str], float] = {}
        self._is_claimed = False
        self._released = threading.Event()
        self._renewer = threading.Thread(target=self._keep_renewing, daemon=True)

    def try_acquire(self) -> str:
        """Try to take the membership lock.

        Return an empty string on success, or else a description of the operation that holds the lock.
        """
        holder = self._other_claim()
        if not holder:
            self._is_claimed = True
            self._write(f"0 {self._purpose}")
            if holder := self._other_claim():
                self._write(None)
        if not holder:
            self._renewer.start()
        elif self._clock() > self._deadline:
            text = f"{holder} is still in progress after {WAIT_S_MAX / 60:.0f} minutes: try again when it has finished"
            raise ClientError(exit_codes.TRY_AGAIN, text)
        return holder

    def renew(self) -> None:
        """Refresh the timestamp of the cluster-wide lock that serialises joins, so that other processes do not treat it
        as abandoned.

        Raise ClientError if this process no longer holds the lock.
        """
        self.verify()
        self._write(f"{self._clock():.0f} {self._purpose}")

    def verify(self) -> None:
        """Raise ClientError if this process no longer holds the cluster-wide lock that serialises joins.

        Another process may break the lock when this process or its node appears to be dead.
        """
        with self._connect() as client:
            is_missing = not client.attributes_in_memory(name=self._name).values
            # A controller that is older than its tools, as during an upgrade, may report no private attributes at all.
            if is_missing and PRIVATE_ATTRIBUTES in client.state().all_know:
                text = f"{self._purpose} was interrupted, and the cluster may have changed since: try again"
                raise ClientError(exit_codes.TRY_AGAIN, text)

    def release(self) -> None:
        """Release the membership lock. Errors are ignored, because a lock that is not released expires."""
        self._released.set()
        if self._renewer.is_alive():
            self._renewer.join()
        if self._is_claimed:
            with suppress(ClientError):
                self._write(None)

    def _keep_renewing(self) -> None:
        while not self._released.wait(RENEW_S):
            with suppress(ClientError):
                self.renew()

    def _write(self, value: str | None) -> None:
        with self._connect() as client:
            client.update_attribute(self._name, value, lifetime="reboot", private=True)

    def _other_claim(self) -> str:
        """Return what another process is doing, such as "the join of n3", if it holds or is acquiring the lock that
        serialises joins.

        Return "" if there is no such process. Abandoned lock entries are removed along the way.
        """
        holder, now = "", self._clock()
        with self._connect() as client:
            for node, name, value in client.attributes_in_memory().values:
                if not name.startswith(PREFIX) or name == self._name:
                    continue
                if now - self._first_seen.setdefault((name, value), now) < STALE_S:
                    holder = f"{value.partition(' ')[2]} (started on {node})"
                else:
                    client.update_attribute(name, None, node=node, lifetime="reboot", private=True)
        return holder
