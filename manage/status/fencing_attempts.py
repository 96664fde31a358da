"""Fencing actions that tell the same story as one: the attempts at a node that failed, until it was fenced."""

from __future__ import annotations

from manage.status.model import FencingView


class Attempts:
    """Failed actions of one kind on one node, newest first; `overcome`: the node was fenced after the last of them."""

    __slots__ = ("failed", "overcome")

    def __init__(self, first: FencingView, *, overcome: bool) -> None:
        self.failed = [first]
        self.overcome = overcome

    @property
    def newest(self) -> FencingView:
        """What is told of them."""
        return self.failed[0]


def failed_attempts(records: list[FencingView]) -> list[Attempts]:
    """Put together what failed again and again; `records` and the answer are newest first."""
    found: dict[tuple[str, str], Attempts] = {}
    fenced: set[str] = set()
    for record in records:
        target = record.target.lower()
        if record.has_fenced:
            fenced.add(target)
        if not record.state.failed:
            continue
        known = found.get((target, record.action))
        if known is None:
            found[target, record.action] = Attempts(record, overcome=target in fenced)
        else:
            known.failed.append(record)
    return list(found.values())
