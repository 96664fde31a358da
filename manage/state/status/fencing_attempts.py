"""Groups repeated failed fencing attempts, so that they are reported once per node and action."""

from __future__ import annotations

from manage.state.status.model import FencingView


class Attempts:
    """The failed attempts at one fencing action on one node, newest first.

    `overcome` is true if the node was fenced successfully afterwards.
    """

    __slots__ = ("failed", "overcome")

    def __init__(self, first: FencingView, *, overcome: bool) -> None:
        self.failed = [first]
        self.overcome = overcome

    @property
    def newest(self) -> FencingView:
        """The most recent failed attempt."""
        return self.failed[0]


def failed_attempts(records: list[FencingView]) -> list[Attempts]:
    """Group the failed fencing records by node and action. Both `records` and the result are sorted newest first."""
    found: dict[tuple[str, str], Attempts] = {}
    fenced: set[str] = set()
    for record in records:
        target = record.target.lower()
        if record.has_fenced:
            fenced.add(target)
        if not record.state.failed or record.cancelled:
            continue
        known = found.get((target, record.action))
        if known is None:
            found[target, record.action] = Attempts(record, overcome=target in fenced)
        else:
            known.failed.append(record)
    return list(found.values())
