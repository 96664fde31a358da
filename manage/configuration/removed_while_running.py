"""Running resources that a change takes out of the configuration: the cluster stops them, which is worth a question."""

from __future__ import annotations

from collections.abc import Collection

from cib.tree.xml import Element
from manage.configuration.sections import primitives
from manage.status.activity import active_among


def let_go(before: Element, after: Element, agreed: Collection[str] = ()) -> list[str]:
    """Names of primitives of the document `before` that run and are not in `after`, in document order.

    `agreed`: those that somebody removed by name and by force.
    """
    kept = set(primitives(after))
    gone = [name for name in primitives(before) if name not in kept and name not in agreed]
    return active_among(before, gone) if gone else []


def sentence(names: list[str]) -> str:
    """What will become of them."""
    verb, pronoun = ("runs and is", "it") if len(names) == 1 else ("run and are", "them")
    return f"{', '.join(names)} {verb} not in the new configuration: the cluster will stop {pronoun}"
