"""What came of a soak: each round, and all of them together."""

from __future__ import annotations

import msgspec


class RoundResult(msgspec.Struct, frozen=True):
    """One round; seconds."""

    number: int
    cause: str
    outage_s: float
    """The longest time without an acknowledged row."""
    rest_s: float
    """From the end of the faults until nothing was left to do."""
    fencings: int


class Writes(msgspec.Struct, frozen=True):
    """The count of a service's acknowledged writes, and the numbers of the lost ones."""

    acknowledged: int
    lost: list[int]


class SoakResult(msgspec.Struct):
    """Everything; it is good when nothing is lost, nothing ran twice, the cluster came to rest each time, and no daemon
    failed by itself."""

    seed: int
    nodes: int
    minutes: float = 0.0
    rounds: list[RoundResult] = []
    rows: int = 0
    lost: list[int] = []
    twice: list[str] = []
    unrest: str = ""
    """Why the cluster did not come to rest; that ends a soak."""
    defects: list[str] = []
    """What the logs tell of daemons that failed by themselves."""
    bounded: int = 0
    """Outages that lasted for the client as long as the cluster's history says."""
    misjudged: list[str] = []
    """The others."""
    engine: str = "heartbeat"
    writes: dict[str, Writes] = {}
    """By service: the guest and the bundle of a combined soak."""

    @property
    def good(self) -> bool:
        """Whether every promise was kept."""
        lost = self.lost or any(each.lost for each in self.writes.values())
        return not (lost or self.twice or self.unrest or self.defects or self.misjudged)

    @property
    def worst(self) -> RoundResult | None:
        """The round with the longest outage."""
        return max(self.rounds, key=lambda one: one.outage_s, default=None)


SHOWN = 5


def as_json(result: SoakResult) -> str:
    """One object, with everything."""
    worst = result.worst
    fields = msgspec.to_builtins(result) | {"good": result.good, "worst": worst and msgspec.to_builtins(worst)}
    return msgspec.json.encode(fields).decode()


def as_text(result: SoakResult) -> str:
    """For people, what matters most at the end."""
    outages = sorted(one.outage_s for one in result.rounds)
    lines = [
        f"{len(result.rounds)} rounds in {result.minutes:.0f} minutes on {result.nodes} nodes ({result.engine}), "
        f"{sum(one.fencings for one in result.rounds)} fencings",
        f"rows acknowledged: {result.rows}, lost: {_listed(list(map(str, result.lost)))}",
        *(
            f"writes acknowledged by {service}: {each.acknowledged}, lost: {_listed(list(map(str, each.lost)))}"
            for service, each in result.writes.items()
        ),
        f"active on two nodes: {_listed(result.twice)}",
    ]
    if (worst := result.worst) is not None:
        median = outages[len(outages) // 2]
        lines.append(
            f"outages: median {median:.1f} s, worst {worst.outage_s:.1f} s in round {worst.number}: {worst.cause}"
        )
    lines.append(f"outages within the bounds that history gives: {result.bounded}, others: {_listed(result.misjudged)}")
    if result.unrest:
        lines.append(f"the cluster did not come to rest: {result.unrest}")
    if result.defects:
        lines.append(f"defects in the logs: {_listed(result.defects)}")
    lines.append(f"{'all is well' if result.good else 'FAILED'}; the same again: --seed {result.seed}")
    return "\n".join(lines) + "\n"


def _listed(what: list[str]) -> str:
    if not what:
        return "none"
    more = f", and {len(what) - SHOWN} more" if len(what) > SHOWN else ""
    return f"{len(what)} ({', '.join(what[:SHOWN])}{more})"
