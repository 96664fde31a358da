"""The values of one node attribute on all nodes."""

from __future__ import annotations

import msgspec


class NodeValues(msgspec.Struct):
    """A node attribute's values by node index. `distinct` is true if no two nodes share a value for any resource."""

    values: list[str | None]
    distinct: bool
