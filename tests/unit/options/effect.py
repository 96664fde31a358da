"""A test case for one option: a scenario and the expected outcome for each value."""

from collections.abc import Callable
from typing import NamedTuple


class Effect(NamedTuple):
    place: str
    """cluster, resource, clone, group, device or operation."""
    name: str
    play: Callable[[str], object]
    """Runs the scenario with `NAME=VALUE`, or an empty string for the default, and returns the outcome."""
    seen: dict[str | None, object]
    """The expected outcome for each value. None means that the option is not set."""
