"""Checks linearizability and read-your-writes on a recorded history of CIB clients.

Clients append uniquely named entries to one list in the configuration. The final list therefore gives the only possible
order of the writes, and no search is needed.

Source: Herlihy and Wing, "Linearizability" (1990); for the list, Kingsbury and Alvaro, "Elle" (2020).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Literal

Entries = tuple[str, ...]


@dataclass
class Write:
    """A client's attempt to append an entry. Times come from a logical clock that all clients share."""

    client: int
    node: str
    entry: str
    asked: int
    after: str = ""
    """If set, the write applies only if this entry is the last in the list."""
    outcome: Literal["unknown", "acknowledged", "refused"] = "unknown"
    answered: int = 0
    found: Entries = ()
    """The list after the write, according to the reply. It is empty if the DC recovered the write from disk."""
    alone: bool = False
    """Whether only half of the nodes acknowledged the write, so that it may end in a conflicting copy."""


@dataclass(frozen=True)
class Read:
    """A client's read of the list on one node."""

    client: int
    node: str
    at: int
    found: Entries
    version: tuple[int, int, int]
    controller: int
    """The pid of the controller that answered."""
    joined: bool
    """Whether the controller had joined a DC that may change the configuration."""
    kept_aside: int
    """The number of times that the node had saved its CIB as a conflicting copy."""


def wrong_writes(writes: Sequence[Write], end: Entries, is_kept_aside: Callable[[str], bool]) -> Iterator[str]:
    """Yield each violation of the rule that a write takes effect once, between its request and its reply."""
    places = {entry: place for place, entry in enumerate(end)}
    possible: dict[str, list[Write]] = defaultdict(list)
    for write in writes:
        if write.outcome != "refused":
            possible[write.entry].append(write)
    newest: Write | None = None
    """The most recently requested write among the entries so far."""
    for before, entry in pairwise(end):
        if not possible[entry]:
            yield f"{entry} is in the final list, although every write of it was refused"
            continue
        if all(write.after not in ("", before) for write in possible[entry]):
            yield f"{entry} was conditional on following {possible[entry][0].after}, but follows {before}"
        first = min(possible[entry], key=lambda write: write.asked)
        newest = first if newest is None or first.asked > newest.asked else newest
        if any(_lasts(write) and write.answered < newest.asked for write in possible[entry]):
            yield f"{entry} was acknowledged before {newest.entry} was requested, but comes after it"
    for write in writes:
        if write.outcome != "acknowledged":
            continue
        fits = write.found == end[: len(write.found)] and (write.entry in write.found or not write.found)
        if write.alone and not (fits and write.entry in places):
            if not is_kept_aside(write.entry):
                yield (
                    f"{write.entry}, which {write.node} acknowledged alone, is in neither the final list nor "
                    "a conflicting copy"
                )
        elif write.entry not in places:
            yield f"{write.entry} was acknowledged on {write.node}, but is lost"
        elif not fits:
            yield (
                f"the write of {write.entry} returned a list ending in {write.found[-3:]}, which does not "
                "match the final list"
            )


def wrong_reads(writes: Sequence[Write], reads: Sequence[Read]) -> Iterator[str]:
    """Yield each read that missed the client's own write or returned an older version after a newer one."""
    lasting = [write for write in writes if _lasts(write)]
    last: dict[int, Read] = {}
    for read in reads:
        who = f"client {read.client} on {read.node} reads"
        before, last[read.client] = last.get(read.client), read
        if before is None or (before.node, before.controller) != (read.node, read.controller):
            before = None
        found = set(read.found)
        for write in lasting if read.joined or before is not None else ():
            is_own = write.client == read.client and write.node == read.node and write.answered < read.at
            is_due = read.joined or (before is not None and write.answered > before.at)
            if is_own and is_due and write.entry not in found:
                yield f"{who} a list without its own acknowledged write {write.entry}"
        if before is None:
            continue
        if read.kept_aside == before.kept_aside:
            if read.version < before.version or read.found[: len(before.found)] != before.found:
                yield f"{who} version {read.version} {read.found[-2:]} after {before.version} {before.found[-2:]}"
        elif gone := {w.entry for w in lasting if w.answered < before.at} & (set(before.found) - found):
            yield f"{who} a list without {min(gone)}, an acknowledged entry that it had read before"


def _lasts(write: Write) -> bool:
    return write.outcome == "acknowledged" and not write.alone
