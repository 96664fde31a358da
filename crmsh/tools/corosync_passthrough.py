"""With the Corosync stack, run Corosync's own tools even if our emulations come first in PATH."""

from __future__ import annotations

import os
import sys

from crmsh.invocation.tool_runner import need_own_process
from manage.stack.corosync import local_corosync


def exec_real_tool(name: str, argv: list[str] | None) -> None:
    """If the cluster uses Corosync, replace this process with the real Corosync tool called `name`.

    Otherwise, do nothing.
    """
    if local_corosync.is_engine() and (program := local_corosync.real_program(name)) is not None:
        need_own_process()
        os.execv(program, [name, *(sys.argv[1:] if argv is None else argv)])
