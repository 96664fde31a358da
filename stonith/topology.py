"""Select the fencing topology levels that apply to a node.

If levels apply, all devices of one level must succeed. Overlooking a level could switch off only one of two power
supplies and record a running node as fenced.
"""

from __future__ import annotations

from cib.values.regex_matcher import posix_pattern
from cib.values.regex_parser import PatternError
from stonith.device import TopologyLevel, is_same_node


class UnreadableLevel(ValueError):
    """Raised if a fencing level has an invalid `target-pattern`.

    The level cannot safely be ignored. It might apply to the node being fenced, and require several devices to succeed.
    """


def levels_for(target: str, levels: tuple[TopologyLevel, ...]) -> list[TopologyLevel] | None:
    """Return a node's fencing levels in the order in which to try them.

    Return None if the node has no levels, in which case any single device is enough to fence it. As in Pacemaker,
    levels that name the node take precedence over those that match by pattern or attribute. Raises UnreadableLevel.
    """
    named = [level for level in levels if level.means == "name" and is_same_node(level.target, target)]
    found = named or [level for level in levels if level.means != "name" and _matches(level, target)]
    if found:
        return sorted(found, key=lambda level: level.index)
    for problem in unreadable(levels):
        raise UnreadableLevel(
            f"{problem}; that fencing level might apply to {target}, so it is unsafe to ignore the level and "
            "fence with a single device"
        )
    return None


def unreadable(levels: tuple[TopologyLevel, ...]) -> list[str]:
    """Return an error message for each level with an invalid target pattern."""
    return [
        f"the target-pattern '{level.target}' of fencing level {level.index} ({','.join(level.devices)}) "
        f"is invalid: {problem}"
        for level in levels
        if level.means == "pattern" and (problem := pattern_problem(level.target))
    ]


def pattern_problem(pattern: str) -> str:
    """Return the error in a target pattern, or an empty string if it is valid."""
    try:
        posix_pattern(pattern)
    except PatternError as error:
        return str(error)
    return ""


def _matches(level: TopologyLevel, target: str) -> bool:
    if level.means == "attribute":
        return is_same_node(level.target, target)
    return not pattern_problem(level.target) and posix_pattern(level.target).is_in(target)
