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
    """Run crm_simulate and exit without interpreter shutdown, which takes as long as a scheduler run.

    All files are flushed and closed by then. Garbage collection is disabled, because nearly all objects live until
    exit.
    """
    gc.disable()
    status = main()
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(status)
