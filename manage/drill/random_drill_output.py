"""Formats the results of a random drill as text."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from manage.common.durations import human_duration
from manage.drill.failover_forecast import abbreviated_list
from manage.drill.random_drill import FindingGroup, Tally
from manage.drill.random_messages import Event, Played

CHAIN_MAX = 24
_BEGINNING = 8
"""The number of initial events shown when a long sequence is shortened. The rest are taken from its end."""


def report(tally: Tally, seed: Played | None = None) -> Iterator[str]:
    """Yield the report of a random drill: the problems found, followed by what was simulated.

    If the user asked to replay the run with one random `seed`, all events of that run are listed first.
    """
    for events in seed.chains if seed is not None else ():
        yield from chain(events)
        yield ""
    for number, found in enumerate(tally.found, 1):
        yield from _finding(number, found, tally.seeds if seed is None else 0)
        yield ""
    yield progress(tally)
    yield from (f"simulated with: {each}" for each in tally.played)
    yield from (f"not simulated: {each}" for each in tally.left_out)
    for why in dict.fromkeys(tally.absent.values()):
        names = abbreviated_list((name for name, each in tally.absent.items() if each == why), 8)
        yield f"not simulated: {names} (down before the first fault): {why}"


def progress(tally: Tally) -> str:
    """Return a progress line with the simulated time and the numbers of problems, injected faults and
    simulation runs.
    """
    found = (
        ("No problems found") if not tally.found else f"{len(tally.found)} problem{'s' * (len(tally.found) != 1)} found"
    )
    last = tally.first_seed + tally.seeds - 1
    seeds = f"seeds {tally.first_seed} to {last}" if tally.seeds > 1 else f"seed {last}" if tally.seeds else "no seed"
    faults = f"{tally.faults.total()} fault{'s' * (tally.faults.total() != 1)}"
    return f"{found} in {human_duration(tally.lasted_ms // 1000)} of simulated time: {faults}, {seeds}"


def chain(events: Sequence[Event]) -> Iterator[str]:
    """Yield one line per event, marking injected faults with an asterisk."""
    return (f"{each.at_ms / 1000:9.1f} s {'*' if each.is_fault else ' '} {each.text}" for each in events)


def _finding(number: int, found: FindingGroup, seeds: int) -> Iterator[str]:
    """Yield the report lines for one problem that a random drill found.

    `seeds` is the total number of simulation runs. If it is 0, the events that led to the problem are omitted.
    """
    finding = found.finding
    yield f"{number}. {finding.text}"
    if others := [name for name in found.subjects if name != finding.subject]:
        yield f"    also affected: {abbreviated_list(others, 8)}"
    yield from (f"    advice: {each}" for each in finding.mends)
    if not seeds:
        return
    yield f"    found in {found.seeds} of {seeds} random runs; to reproduce, run: crm cluster drill --seed {found.seed}"
    events = finding.chain
    if len(events) <= CHAIN_MAX:
        yield from chain(events)
        return
    between = events[_BEGINNING : _BEGINNING - CHAIN_MAX]
    faults = [each for each in between if each.is_fault]
    yield from chain((*events[:_BEGINNING], *faults))
    yield f"{'':14}({len(between) - len(faults)} events omitted)"
    yield from chain(events[_BEGINNING - CHAIN_MAX :])
