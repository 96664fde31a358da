"""Keep out a starting node whose deadtime differs from the cluster's (pure core).

Without fencing, an isolated node with a longer deadtime still runs its resources when the other nodes start them.
"""

from heartbeat.packets import Heartbeat
from ipc.time_units import Milliseconds


class DeadtimeAgreement:
    """Tracks the deadtime of the peers that have not been members since they started."""

    def __init__(self) -> None:
        self._starting: dict[str, tuple[int, Milliseconds]] = {}
        """Each starting peer's deadtime, and the time of its latest heartbeat."""

    def objection(self, heartbeat: Heartbeat, own_ms: int, now: Milliseconds, *, is_starting: bool) -> str:
        """Return the reason not to admit the sender of a heartbeat, or an empty string.

        A member's value always prevails. Among starting nodes, the most frequent value does, and then the longest.
        """
        name, peer_ms = heartbeat.sender.name, heartbeat.starting_deadtime_ms
        if not peer_ms:
            self._starting.pop(name, None)
            return ""
        self._starting[name] = peer_ms, now
        if peer_ms == own_ms:
            return ""
        values = [own_ms, *(value for value, at in self._starting.values() if now - at < own_ms)]
        if is_starting and (values.count(peer_ms), peer_ms) > (values.count(own_ms), own_ms):
            return ""  # The peer denies this node instead.
        return f"deadtime is {peer_ms}ms in ha.cf on {name}, but the cluster uses {own_ms}ms"
