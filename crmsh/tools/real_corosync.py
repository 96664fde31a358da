"""With the Corosync stack, run Corosync's own tools even if our emulations come first in PATH."""

from __future__ import annotations

import os
import sys

from crmsh.caller.frame import need_own_process
from host.corosync import here


def exec_real_tool(name: str, argv: list[str] | None) -> None:
    """Replace this process with Corosync's program `name`. Return if the cluster does not use Corosync."""
    if here.is_engine() and (program := here.real_program(name)) is not None:
        need_own_process()
        os.execv(program, [name, *(sys.argv[1:] if argv is None else argv)])
