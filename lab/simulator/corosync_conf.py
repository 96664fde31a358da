"""The corosync.conf of a simulated cluster."""

from dataclasses import dataclass

from heartbeat.corosync.timeouts import Timeouts, default_consensus_ms


@dataclass(frozen=True)
class CorosyncConf:
    """The settings that the simulated Corosync supports. Every node has one vote."""

    node_ids: tuple[int, ...]
    token_ms: int = 1000
    two_node: bool = False
    wait_for_all: bool = False
    auto_tie_breaker: bool = False
    last_man_standing: bool = False
    device_votes: int = 0
    payload_bytes: int = 64 * 1024
    """Longer messages use a stream. Simulated documents are small, so most scenarios lower this limit."""
    same_pids: bool = False
    """The daemon has the same process ID at each start, as in a container."""
    tie_breaker: str = "lowest"
    """The value of `auto_tie_breaker_node`."""
    configured: Timeouts | None = None
    """The timeouts of a real corosync.conf. Without them, all timeouts follow from `token_ms`."""
    device_arbitrates: bool = True
    """See `Timeouts.device_arbitrates`."""

    @property
    def timeouts(self) -> Timeouts:
        """The effective timeouts."""
        device_ms = 8 * self.token_ms if self.device_votes else 0
        return self.configured or Timeouts(self.token_ms, default_consensus_ms(self.token_ms), device_ms)

    @property
    def consensus_ms(self) -> int:
        """The consensus timeout."""
        return self.timeouts.consensus_ms

    @property
    def device_ms(self) -> int:
        """`sync_timeout` of the quorum device."""
        return self.timeouts.device_ms

    @property
    def options(self) -> str:
        """The names of the enabled votequorum options."""
        names = ("two_node", "wait_for_all", "auto_tie_breaker", "last_man_standing", "device_votes")
        return " ".join(name.removesuffix("_votes") for name in names if getattr(self, name)) or "plain"
