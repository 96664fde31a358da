"""Record which cluster stack a node last used, so that editing `engine` on one node cannot split the cluster."""

from pathlib import Path
from typing import get_args

from heartbeat.messages import Engine
from ipc.files.atomic_write import replace_file

FILE_NAME = "engine"
ENGINES: tuple[Engine, ...] = get_args(Engine)
CHANGING = "engine-changes"
"""A marker file in the run directory that exists while the cluster switches to the other stack.

It stops a node from shutting down when it detects the other stack, which would stop the resources that were left
running. Marks in the CIB keep both partitions from acting in the meantime.
"""
_STATE_FILE = "heartbeat.state"
_BYTES_MAX = 64


def recorded_engine(state: Path) -> Engine:
    """Return the cluster stack that this node must use, as saved in its state directory.

    Default to "heartbeat" (the native stack) if the file is missing, because earlier releases did not write it. Raises
    OSError, or ValueError if the file's content is invalid.
    """
    path = state / FILE_NAME
    try:
        with path.open("rb") as file:
            word = file.read(_BYTES_MAX).decode(errors="replace").strip()
    except FileNotFoundError:
        return "heartbeat"
    for engine in ENGINES:
        if word == engine:
            return engine
    raise ValueError(f"{path}: unknown cluster stack {word!r}; expected {' or '.join(ENGINES)}, as on the other nodes")


def record_engine(state: Path, engine: Engine) -> None:
    """Record the cluster stack that this node must use from now on. Raises OSError."""
    replace_file(state / FILE_NAME, f"{engine}\n".encode(), 0o644)


def last_engine(state: Path) -> Engine | None:
    """Return the cluster stack that this node last used, or None if it has never run. Raises OSError or ValueError."""
    has_run = (state / FILE_NAME).exists() or (state / _STATE_FILE).exists()
    return recorded_engine(state) if has_run else None
