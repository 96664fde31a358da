"""A simulated two-node cluster with an arbiter, a ping address, both, or no tiebreaker."""

from collections.abc import Iterable

from heartbeat.events import AddressAnswered, ArbiterSaid, AskArbiter, ControllerSaid, Effect
from heartbeat.messages import Member, StillHere
from heartbeat.tiebreak.arbiter import Arbiter, CastingVote
from heartbeat.tiebreak.messages import Ask
from heartbeat.tiebreak.quorum_inputs import Tiebreakers
from ipc.time_units import Milliseconds
from tests.unit.heartbeat.cluster import Cluster, Host

NODES = ("n1", "n2")
ARBITER, ROUTER = "arbiter", "router"
PING_MS = 200


class Pair(Cluster):
    """A two-node cluster. `cut` also accepts the names of the arbiter and the ping address."""

    def __init__(self, ties: Tiebreakers, seed: int = 0, *, fencing: bool = False) -> None:
        super().__init__(NODES, seed)
        self.ties = ties
        self.fencing = fencing
        self.votes: dict[str, CastingVote] = {}
        """The arbiter's persisted votes."""
        self._arbiter_life = 100
        self.arbiter: Arbiter | None = None
        self.router_is_up = True
        self._next_ping = self.now
        if ties.arbiter:
            self.start_arbiter()

    def start_arbiter(self) -> None:
        """Start the arbiter from its saved state."""
        self._arbiter_life += 1
        self.arbiter = Arbiter(Member(ARBITER, self._arbiter_life), self.votes, self.now)

    def together(self) -> None:
        """Bring both nodes into one stable view."""
        self.boot()
        self.run(12_000)
        assert self.in_one_view(), self.trace
        assert self.serving() == list(NODES)

    def strike(self, what: str) -> None:
        """Inject a fault.

        `n1` or `router` powers that host off. `n1>n2` cuts one direction, `n1-n2` cuts both, and `n1-` isolates n1.
        """
        if what.endswith("-"):
            for other in (*NODES, ARBITER, ROUTER):
                self.cut(what[:-1], other)
        elif "-" in what:
            self.cut(*what.split("-"))
        elif ">" in what:
            self.cut(*what.split(">"), both=False)
        elif what == ARBITER:
            self.arbiter = None
        elif what == ROUTER:
            self.router_is_up = False
        else:
            self.crash(what)

    def serving(self) -> list[str]:
        """The nodes that run and have quorum."""
        running = {name: host for name, host in self.hosts.items() if host.paused_since is None}
        return [name for name, host in running.items() if host.quorum is not None and host.quorum.quorate]

    def run(self, duration_ms: int) -> None:
        """Advance time, supplying ping results and the controllers' fencing setting."""
        end = self.now + duration_ms
        while self._next_ping <= end:
            super().run(self._next_ping - self.now)
            if self.ties.pings:
                self._ping()
            for name in NODES:
                self.give(name, ControllerSaid(StillHere(fencing=self.fencing)))
            self._next_ping = Milliseconds(self._next_ping + PING_MS)
        super().run(end - self.now)

    def _ping(self) -> None:
        for name, host in self.hosts.items():
            if host.node is not None and host.paused_since is None and self.router_is_up and self._passes(name, ROUTER):
                self._plan(host, 1, AddressAnswered(self.now))

    def _passes(self, one: str, other: str) -> bool:
        return not {(one, other), (other, one)} & self.network.cuts

    def _perform(self, host: Host, effect: Effect) -> None:
        if isinstance(effect, AskArbiter):
            self._ask(host, effect.question)
        else:
            super()._perform(host, effect)

    def _ask(self, host: Host, question: Ask) -> None:
        if self.arbiter is None or (host.name, ARBITER) in self.network.cuts:
            return
        answer = self.arbiter.handle_request(question, self.now)
        self.votes = dict(self.arbiter.votes)
        if answer is not None and (ARBITER, host.name) not in self.network.cuts:
            self._plan(host, 2 + self.random.randint(*self.network.delay_ms), ArbiterSaid(answer))


TIES = {"neither": Tiebreakers(), "ping": Tiebreakers(pings=True), "arbiter": Tiebreakers(arbiter=ARBITER)}


def outcome(ties: Tiebreakers, *strikes: str, seed: int = 0) -> str:
    """Inject the faults in order, and return which nodes can run resources afterwards."""
    pair = Pair(ties, seed)
    pair.together()
    for strike in strikes:
        pair.strike(strike)
        pair.run(16_000)
    serving = pair.serving()
    if len(serving) < 2:
        return serving[0] if serving else "nobody"
    return "both, together" if pair.view("n1") == pair.view("n2") else "both, apart"


def ways(*places: str) -> Iterable[str]:
    """Yield every one-way and two-way cut between two of the hosts."""
    for one in places:
        for other in places:
            if one < other and {one, other} & set(NODES):
                yield from (f"{one}>{other}", f"{other}>{one}", f"{one}-{other}")
