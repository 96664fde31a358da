"""The simulated tiebreakers of a two-node cluster: an arbiter and a ping address."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from heartbeat.events import ArbiterSaid
from heartbeat.messages import Member
from heartbeat.tiebreak.arbiter import Arbiter, CastingVote
from heartbeat.tiebreak.messages import Ask
from ipc.time_units import Milliseconds
from lab.simulator.network import Network
from lab.simulator.world import World

ARBITER, ROUTER = "arbiter", "router"
"""The tiebreakers' names in the simulated network."""
FSYNC_MS = (1, 40)
PING_MS = 200


class ArbiterMachine:
    """A simulated arbiter daemon with the real core. It serves requests in order and stores votes before replying."""

    def __init__(self, world: World, send: Callable[[str, object], None]) -> None:
        """`send(node, event)` sends a reply over the network."""
        self._world = world
        self._send = send
        self._disk: dict[str, CastingVote] = {}
        self._incarnation = 0
        self._core: Arbiter | None = None
        self._waiting: deque[tuple[str, Ask]] = deque()
        self._busy = False

    def start(self) -> None:
        """Start the arbiter with the votes that are on its disk."""
        self._incarnation += 1
        self._core = Arbiter(Member(ARBITER, self._incarnation), self._disk, self._world.now)
        self._waiting.clear()
        self._busy = False

    def stop(self) -> None:
        """Cut the arbiter's power."""
        self._core = None

    def asked(self, name: str, question: Ask) -> None:
        """Queue a node's request for the vote."""
        if self._core is not None:
            self._waiting.append((name, question))
            self._work()

    def _work(self) -> None:
        if self._core is None or self._busy or not self._waiting:
            return
        name, question = self._waiting.popleft()
        answer = self._core.handle_request(question, self._world.now)
        incarnation, votes = self._incarnation, dict(self._core.votes)

        def synced() -> None:
            if incarnation != self._incarnation or self._core is None:
                return
            self._disk, self._busy = votes, False
            if answer is not None:
                self._send(name, ArbiterSaid(answer))
            self._work()

        if votes == self._disk:
            synced()
        else:
            self._busy = True
            self._world.after(self._world.delay(*FSYNC_MS), synced)


class Router:
    """A simulated host that answers pings."""

    def __init__(self, world: World, network: Network) -> None:
        self._world = world
        self._network = network
        self.answers = True

    def ping(self, name: str, answered: Callable[[Milliseconds], None]) -> None:
        """Ping the router from a node, and call `answered` with the send time if the reply arrives."""
        network, asked_at = self._network, self._world.now

        def arrive() -> None:
            if self.answers:
                network.datagram(ROUTER, name, lambda: answered(asked_at))

        network.datagram(name, ROUTER, arrive)
