"""The values of one node attribute on all nodes."""

from __future__ import annotations

import msgspec


class NodeValues(msgspec.Struct):
    """The value of one node attribute on each node, listed by node index.

    `distinct` is true if all nodes are known to have different values, as is usual for `#uname`.
    """

    values: list[str | None]
    distinct: bool
