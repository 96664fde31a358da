"""Which levels of the fencing topology mean a node.

Getting this wrong is how a node counts as fenced that still runs: where levels mean it, one of them has to succeed with
all its devices, and one power supply of two is no success.
"""

from __future__ import annotations

from cib.values.posix_pattern import posix_pattern
from cib.values.posix_syntax import PatternError
from stonith.device import TopologyLevel, is_same_node


class UnreadableLevel(ValueError):
    """A level that can't be read may mean the node, so that no device is known to be enough for it."""


def levels_for(target: str, levels: tuple[TopologyLevel, ...]) -> list[TopologyLevel] | None:
    """The levels of a node in the order in which they are tried; None: it has none, and each device is enough.

    Levels that name the node count before those that mean it by a pattern or an attribute, as in Pacemaker.
    Raises UnreadableLevel.
    """
    named = [level for level in levels if level.means == "name" and is_same_node(level.target, target)]
    found = named or [level for level in levels if level.means != "name" and _means(level, target)]
    if found:
        return sorted(found, key=lambda level: level.index)
    for problem in unreadable(levels):
        raise UnreadableLevel(f"{problem}; it may mean {target}, so no single device is enough")
    return None


def unreadable(levels: tuple[TopologyLevel, ...]) -> list[str]:
    """What is wrong with patterns that can't be read, in the document's order."""
    return [
        f"the target-pattern '{level.target}' of fencing level {level.index} ({','.join(level.devices)}) "
        f"can't be read: {problem}"
        for level in levels
        if level.means == "pattern" and (problem := pattern_problem(level.target))
    ]


def pattern_problem(pattern: str) -> str:
    """Why a pattern can't be read; empty for one that can."""
    try:
        posix_pattern(pattern)
    except PatternError as error:
        return str(error)
    return ""


def _means(level: TopologyLevel, target: str) -> bool:
    if level.means == "attribute":
        return is_same_node(level.target, target)
    return not pattern_problem(level.target) and posix_pattern(level.target).is_in(target)
