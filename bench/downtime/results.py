"""The benchmark's measurements, and the tables that summarise them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from bench.reporting import cell, ratio, spread, table
from lab.outage import AnswerGap, Sample, outage_after

Phases = dict[str, int]
"""The duration of each phase in milliseconds. Their sum is the downtime."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The effect of a temporary fault."""

    downtime_ms: int | None
    """The sum of all outages, including the fault itself. None if the service did not return."""
    resets: int
    nodes_left_off: int
    was_restarted: bool
    """Whether the original nginx process has ended."""

    def __str__(self) -> str:
        parts = ["stays down" if self.downtime_ms is None else f"{self.downtime_ms / 1000:.1f} s"]
        if self.resets:
            parts.append("1 reset" if self.resets == 1 else f"{self.resets} resets")
        if self.nodes_left_off:
            parts.append(f"{self.nodes_left_off} left off")
        if self.was_restarted and self.downtime_ms is not None:
            parts.append("restart")
        return ", ".join(parts)


@dataclass(slots=True)
class ClusterResults:
    """All measurements on one cluster, by the name of the fault."""

    recoveries: dict[str, list[Phases]] = field(default_factory=dict)
    outcomes: dict[str, list[Outcome]] = field(default_factory=dict)
    """The outcome for each duration of a temporary fault."""
    has_failed: bool = False


def split_into_phases(outage: AnswerGap, ends: Mapping[str, int]) -> Phases:
    """Convert the end times of consecutive phases to durations. Sampling can put an end slightly out of order."""
    phases = {}
    previous = outage.last_good
    for name, end in ends.items():
        phases[name] = max(0, min(end, outage.first_good) - previous)
        previous += phases[name]
    return phases


def phases_of_move(samples: list[Sample], start: int) -> Phases:
    """Return the phases of a completed move. They cannot be separated if the address moved between two samples."""
    page = outage_after(samples, "page", start)
    address = outage_after(samples, "address", start)
    if page is None or address is None:
        return {"undivided": page.milliseconds if page else 0}
    ends = {"stop": address.last_good, "virtual IP": address.first_good, "nginx": page.first_good}
    return split_into_phases(page, ends)


def recovery_table(title: str, results: Mapping[str, Sequence[Phases]]) -> str:
    """Format each product's downtime, its ratio to the first product's, and the median of each phase."""
    downtimes = {product: [sum(run.values()) for run in runs] for product, runs in results.items()}
    first = next(iter(results))
    phases = dict.fromkeys(phase for runs in results.values() for run in runs for phase in run)
    rows = [[f"{title} (ms)", "downtime", f"{first} / this", *phases]]
    for product, runs in results.items():
        durations = ([run[phase] for run in runs if phase in run] for phase in phases)
        medians = [f"{spread(each).median:.0f}" if each else "-" for each in durations]
        rows.append([product, cell(downtimes[product]), ratio(downtimes[product], downtimes[first]), *medians])
    return table(rows)


def tolerance_table(title: str, durations_s: Sequence[float], results: Mapping[str, Sequence[Outcome]]) -> str:
    """Format each product's downtime and resets for each duration of a temporary fault."""
    rows = [[title, *results]]
    for index, seconds in enumerate(durations_s):
        rows.append([f"{seconds:g} s", *(str(each[index]) if index < len(each) else "-" for each in results.values())])
    return table(rows)
