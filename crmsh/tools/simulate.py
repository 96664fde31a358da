"""The entry point of `crm_simulate`, optimised for fast start-up and exit."""

from __future__ import annotations

import gc
import os
import sys
from typing import NoReturn

from crmsh.tools.crm_simulate import main as simulate


def main(argv: list[str] | None = None) -> int:
    """Run from the command line; return the exit status."""
    return simulate(argv)


def command() -> NoReturn:
    """Run crm_simulate, then exit the process immediately.

    Python's normal shutdown is skipped because it would take as long as the scheduler run itself. This is safe, as all
    files are already flushed and closed. Garbage collection is also disabled, because nearly all objects live until
    exit.
    """
    gc.disable()
    status = main()
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(status)
