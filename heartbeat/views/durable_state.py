"""Track which generation, view numbers and voter list this node has stored on disk."""

from msgspec.structs import replace

from heartbeat.events import DurableState, Persist
from heartbeat.messages import BarredDevice
from heartbeat.packets import Machine

RESERVE = 16
"""The number of view numbers reserved on disk in advance.

Voting for a reserved number needs no write, so a failover does not wait for the disk. A restart skips unused numbers.
"""


class DurableStateTracker:
    """Tracks the pending and completed writes of the heartbeat daemon's state file.

    A change counts as saved only when the `Persisted` event confirms its write.
    """

    def __init__(self, saved: DurableState) -> None:
        self._asked = saved
        self._synced = saved
        self._token = 0
        self._failed: DurableState | None = None
        """The newest state whose write failed, until the disk has caught up."""
        self._waiting: dict[int, DurableState] = {}

    @property
    def synced(self) -> DurableState:
        """The state that is certain to survive a crash now."""
        return self._synced

    @property
    def asked(self) -> DurableState:
        """The state that will be on disk once all pending writes complete."""
        return self._asked

    @property
    def is_failing(self) -> bool:
        """Whether a write has failed and the disk has not caught up since."""
        return self._failed is not None

    @property
    def voters(self) -> tuple[str, ...]:
        """The committed voter list that applies, or an empty tuple.

        A list that could not be saved applies too, because an outdated list could give a minority quorum.
        """
        return (self._failed or self._synced).nodes

    def allocate_generation(self, above: int = 0, machine: Machine | None = None) -> Persist:
        """Return a request to save a new generation that exceeds both the last one and `above`.

        The same write reserves a block of view numbers, and records `machine` if it is given.
        """
        asked = self._asked
        generation = max(asked.generation, above) + 1
        return self._save(
            replace(asked, generation=generation, voted=asked.voted + RESERVE, machine=machine or asked.machine)
        )

    def save_machine(self, machine: Machine) -> Persist:
        """Return a request to record the hardware on which the node now runs."""
        return self._save(replace(self._asked, machine=machine))

    def save_voters(self, nodes: tuple[str, ...]) -> Persist:
        """Return a request to save a new list of voting nodes in the state file."""
        return self._save(replace(self._asked, nodes=nodes))

    def save_bars(self, barred: tuple[BarredDevice, ...]) -> list[Persist]:
        """Return a request to save the barred fence devices, unless they are unchanged."""
        return [] if barred == self._asked.barred else [self._save(replace(self._asked, barred=barred))]

    def contest(self, contested: bool) -> list[Persist]:
        """Return a request to save the `contested` flag in the state file.

        The flag means that this node is running alone while its peer may be fencing it. No request is returned if the
        flag is unchanged. Nor is one returned while other writes are pending, to avoid delaying a membership vote, so
        call this again after each write.
        """
        if self._waiting or contested == self._asked.contested:
            return []
        return [self._save(replace(self._asked, contested=contested))]

    def covers(self, number: int) -> bool:
        """Return whether the state file already marks the membership sequence number `number` as used.

        This guarantees that the node will not use the number again after a crash.
        """
        return number <= self._synced.voted

    def reserve(self, number: int) -> list[Persist]:
        """Return a request to mark a block of membership sequence numbers, extending beyond `number`, as used in the
        state file.

        No request is returned if enough numbers are already reserved.
        """
        if number + RESERVE // 2 <= self._asked.voted:
            return []
        return [self._save(replace(self._asked, voted=number + RESERVE))]

    def persisted(self, token: int) -> None:
        """Record that the disk write identified by `token` has completed. That write supersedes all earlier ones."""
        state = self._waiting.pop(token, None)
        if state is None:
            return
        self._waiting = {later: waiting for later, waiting in self._waiting.items() if later > token}
        self._synced = state
        if not self._waiting:
            self._failed = None

    def failed(self) -> None:
        """Record that a write has failed or is overdue."""
        self._failed = self._asked if self._waiting else None

    def retry(self) -> list[Persist]:
        """Return the newest request again, unless it has completed."""
        return [Persist(self._token, self._asked)] if self._waiting else []

    def _save(self, state: DurableState) -> Persist:
        assert state.generation >= self._asked.generation, "the generation never decreases"
        assert state.voted >= self._asked.voted, (
            "the highest membership view number reserved on disk must never decrease"
        )
        self._token += 1
        self._asked = state
        self._waiting[self._token] = state
        return Persist(self._token, state)
