"""Input and output of the helper programs that read a JSON query or print a JSON result."""

import gc
import os
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

import msgspec

from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json

_GC_THRESHOLD = 50_000


def run_inspection(main: Callable[[], object]) -> NoReturn:
    """Run the main function of a short process that a move waits for, and exit.

    Garbage collections during the lazy imports and Python's normal shutdown would take much of its time.
    """
    gc.set_threshold(_GC_THRESHOLD)
    main()
    sys.stdout.flush()
    os._exit(0)


def read_query[Query](kind: type[Query], name: str) -> Query:
    """Decode the query on standard input, or exit with an error message that calls it `name`."""
    try:
        return from_json(sys.stdin.buffer.read(), kind)
    except msgspec.MsgspecError as error:
        sys.exit(f"invalid {name}: {error}")


def answer_query[Query](kind: type[Query], name: str, answer: Callable[[Query], object]) -> None:
    """Read a query with `read_query`, and write the result of `answer` to standard output."""
    sys.stdout.buffer.write(msgspec.json.encode(answer(read_query(kind, name))))


def run_background_job(job: Callable[[], object], limit_s: int) -> int:
    """Run a job for the controller within a time limit, print its result as JSON and return the exit code."""
    signal.alarm(limit_s)
    with suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text("1000")  # be the OOM killer's first choice
    try:
        result = job()
    except Failure as error:
        sys.stderr.write(f"{error.text}\n")
        return error.rc
    sys.stdout.buffer.write(msgspec.json.encode(result))
    return 0
