"""Error handling and waiting shared by `crm cluster adopt` and `crm cluster engine`."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from crmsh.levels.framework.command_framework import CommandError
from manage.common.tool_error import Failure

Result = TypeVar("Result")


def run_step(step: Callable[[], Result]) -> Result:
    """Run one step of a migration and return its result. A Failure is raised again as CommandError."""
    try:
        return step()
    except Failure as failure:
        raise CommandError(failure.text, failure.details, failure.rc) from None
