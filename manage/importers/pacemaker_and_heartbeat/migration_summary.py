"""The preview and the refusal that the migrations from Pacemaker and from Heartbeat share."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from manage.nodes.joining.messages import Finding
from manage.procedures.procedure import ProcedureError


class MigrationSummary(Struct, frozen=True):
    """The settings that a migration keeps and changes, as lines for the user."""

    migrated: tuple[str, ...]
    warnings: tuple[str, ...]
    differences: tuple[str, ...]


def refuse(findings: Iterable[Finding]) -> None:
    """Raise ProcedureError if there are any findings that block a migration."""
    lines = tuple(f"  {each.text}: {each.remedy}" for each in findings)
    if lines:
        raise ProcedureError(
            "this cluster cannot be migrated while its resources are running; nothing was changed", lines
        )
