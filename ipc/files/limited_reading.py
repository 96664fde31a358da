"""Read files and streams up to a size limit, so that a wrong file argument cannot exhaust a node's memory."""

from __future__ import annotations

import errno
import os
from typing import IO

from ipc.size_limits import DOCUMENT_VARIABLE, MIB, limits_here


class InputTooLarge(OSError):
    """A file or stream exceeds its size limit. `strerror` states the limit."""


def read_limited(stream: IO[bytes], name: str, limit: int | None = None) -> bytes:
    """Read a stream to its end. Raises InputTooLarge, or another OSError.

    `limit` is in bytes, and defaults to the maximum size of a CIB. An oversized regular file is rejected without being
    read. A pipe or device has no size, so it is read until it exceeds the limit.
    """
    most = limits_here().document if limit is None else limit
    chunks, left = [], most if _file_size(stream) <= most else -1
    while left >= 0:
        wanted = min(left + 1, MIB)
        chunk = stream.read(wanted)
        chunks.append(chunk)
        left -= len(chunk)
        if not chunk or (len(chunk) < wanted and stream.isatty()):  # A terminal reports the end only once.
            return b"".join(chunks)
    chunks.clear()  # The traceback keeps this frame alive.
    size = f"{most} bytes" if most % MIB else f"{most // MIB} MiB"
    advice = f"; set {DOCUMENT_VARIABLE} to raise the limit" if limit is None else ""
    raise InputTooLarge(errno.EOVERFLOW, f"the content exceeds the limit of {size}{advice}", name)


def _file_size(stream: IO[bytes]) -> int:
    try:
        return os.fstat(stream.fileno()).st_size
    except OSError, AttributeError:  # The stream is in memory, or is an HTTP reply without a body.
        return 0
