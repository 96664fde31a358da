"""The approval that a user gives by confirming a preview."""

from __future__ import annotations

import zlib
from collections.abc import Iterable
from typing import Literal

from msgspec import Struct

Objection = Literal["", "more", "changed"]


class Approval(Struct, frozen=True):
    """The checksums of what a preview has shown. The texts themselves would make the confirmation token too long."""

    harms: frozenset[int]
    """The interruptions, the resources that stay down, and the warning about a dangerous action."""
    errors: frozenset[int]
    changes: int
    """The configuration diff, or 0 if there is none."""
    configuration: tuple[int, int]
    """The `admin_epoch` and `epoch` of the configuration on which the preview was based."""

    def objection_to(self, later: Approval) -> Objection:
        """Return why this approval does not cover a later preview of the same action, or "" if it does."""
        if not later.harms <= self.harms:
            return "more"
        return "" if later.errors <= self.errors and later.changes in (0, self.changes) else "changed"


def checksums(texts: Iterable[str]) -> frozenset[int]:
    return frozenset(map(checksum, texts))


def checksum(text: str) -> int:
    return zlib.crc32(text.encode())
