"""A condition that the controller or the scheduler reports in the cluster status."""

from __future__ import annotations

import msgspec


class Notice(msgspec.Struct, frozen=True):
    """One entry under "Notes" in the cluster status. `text` is for display only."""

    code: str
    text: str
    subjects: tuple[str, ...] = ()
    """The nodes, resources or constraints that the notice is about."""
