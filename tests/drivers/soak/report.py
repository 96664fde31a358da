"""The results of a soak test, and their text and JSON formats."""

from __future__ import annotations

import msgspec

from tests.drivers.testbed.fault_loop import RoundResult, describe_outages, worst_round


class Writes(msgspec.Struct, frozen=True):
    """The count of a service's acknowledged writes, and the numbers of the lost ones."""

    acknowledged: int
    lost: list[int]


class SoakResult(msgspec.Struct):
    """The overall result of a soak test."""

    seed: int
    nodes: int
    minutes: float = 0.0
    rounds: list[RoundResult] = []
    rows: int = 0
    lost: list[int] = []
    twice: list[str] = []
    unrest: str = ""
    """The reason why the cluster failed to recover, which ends the test."""
    defects: list[str] = []
    """The log lines that report internal errors of daemons."""
    bounded: int = 0
    """The number of outages whose observed duration agrees with `crm history`."""
    misjudged: list[str] = []
    """A description of each outage that disagrees with `crm history`."""
    engine: str = "heartbeat"
    writes: dict[str, Writes] = {}
    """By service: the guest and the bundle of a combined soak."""

    @property
    def good(self) -> bool:
        """Whether the test passed all its checks."""
        lost = self.lost or any(each.lost for each in self.writes.values())
        return not (lost or self.twice or self.unrest or self.defects or self.misjudged)


SHOWN = 5


def as_json(result: SoakResult) -> str:
    """Format the complete result as one JSON object."""
    worst = worst_round(result.rounds)
    fields = msgspec.to_builtins(result) | {"good": result.good, "worst": worst and msgspec.to_builtins(worst)}
    return msgspec.json.encode(fields).decode()


def as_text(result: SoakResult) -> str:
    """Format a summary of the result that ends with the verdict."""
    lines = [
        f"{len(result.rounds)} rounds in {result.minutes:.0f} minutes on {result.nodes} nodes ({result.engine}), "
        f"{sum(one.fencings for one in result.rounds)} fencings",
        f"rows acknowledged: {result.rows}, lost: {_listed(list(map(str, result.lost)))}",
        *(
            f"writes acknowledged by {service}: {each.acknowledged}, lost: {_listed(list(map(str, each.lost)))}"
            for service, each in result.writes.items()
        ),
        f"active on two nodes: {_listed(result.twice)}",
        describe_outages(result.rounds),
        f"outages that match 'crm history': {result.bounded}, mismatches: {_listed(result.misjudged)}",
    ]
    if result.unrest:
        lines.append(f"the cluster did not recover: {result.unrest}")
    if result.defects:
        lines.append(f"internal errors in the logs: {_listed(result.defects)}")
    lines.append(f"{'all is well' if result.good else 'FAILED'}; to repeat this run, use --seed {result.seed}")
    return "\n".join(lines) + "\n"


def _listed(what: list[str]) -> str:
    if not what:
        return "none"
    more = f", and {len(what) - SHOWN} more" if len(what) > SHOWN else ""
    return f"{len(what)} ({', '.join(what[:SHOWN])}{more})"
