"""One row of the tables: a situation, and what is seen in it by the value of one setting."""

from collections.abc import Callable
from typing import NamedTuple


class Effect(NamedTuple):
    place: str
    """cluster, resource, clone, group, device or operation."""
    name: str
    play: Callable[[str], object]
    """Is given `NAME=VALUE`, or nothing where it is not set, and returns what is seen."""
    seen: dict[str | None, object]
    """By value; None: not set."""
