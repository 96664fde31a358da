"""How the parts of a document are read: anew each time, or only after a change.

A *part* is a typed value that is read from one element: a resource, a constraint, the history of one resource on one
node, a whole section.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from cib.values.element import Element
from pengine.document.reuse import ElementChanges, PartCache

T = TypeVar("T")


def reader(changes: ElementChanges | None, read: Callable[[Element], T]) -> Callable[[Element], T]:
    """Return what reads the parts of one kind, for which `read` makes the value.

    Without `changes` that is `read` itself, since no change will follow.
    """
    if changes is None:
        return read
    return PartCache(changes, read).of
