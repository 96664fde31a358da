"""Error handling and waiting shared by `crm cluster adopt` and `crm cluster engine`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TypeVar

from crmsh.levels.framework.command_framework import CommandError
from host.joining.messages import Finding
from manage.common.tool_error import Failure

Result = TypeVar("Result")


def run_step(step: Callable[[], Result]) -> Result:
    """Run one step of a migration and return its result. A Failure is raised again as CommandError."""
    try:
        return step()
    except Failure as failure:
        raise CommandError(failure.text, failure.details, failure.rc) from None


def refuse(findings: Iterable[Finding]) -> None:
    """Raise CommandError if there are any findings that block a migration."""
    lines = tuple(f"  {each.text}: {each.remedy}" for each in findings)
    if lines:
        raise CommandError(
            "this cluster cannot be migrated while its resources are running; nothing was changed", lines
        )
