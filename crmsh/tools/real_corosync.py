"""Where Corosync is the engine its tools are the real ones, also for who has ours first in his path."""

from __future__ import annotations

import os
import sys

from crmsh.caller.frame import need_own_process
from host.corosync import here


def hand_over(name: str, argv: list[str] | None) -> None:
    """Become Corosync's program of this name; returns where it is not the engine."""
    if here.is_engine() and (program := here.real_program(name)) is not None:
        need_own_process()
        os.execv(program, [name, *(sys.argv[1:] if argv is None else argv)])
