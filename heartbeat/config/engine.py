"""Which engine a node last ran on, kept in its state directory: one line of ha.cf must not split a cluster."""

from pathlib import Path
from typing import get_args

from heartbeat.messages import Engine
from ipc.whole_files import replace_file

FILE_NAME = "engine"
ENGINES: tuple[Engine, ...] = get_args(Engine)
CHANGING = "engine-changes"
"""In the run directory while the cluster changes its engine: marks keep both parts still, and a node that gave way to
the other engine would stop the services that it has left running."""
_STATE_FILE = "heartbeat.state"
_BYTES_MAX = 64


def kept_engine(state: Path) -> Engine:
    """Versions that knew one engine left no file. Raises OSError, and ValueError for a file that names none."""
    path = state / FILE_NAME
    try:
        with path.open("rb") as file:
            word = file.read(_BYTES_MAX).decode(errors="replace").strip()
    except FileNotFoundError:
        return "heartbeat"
    for engine in ENGINES:
        if word == engine:
            return engine
    raise ValueError(f"{path}: {word!r} is no engine; expected {' or '.join(ENGINES)}, as on the other nodes")


def keep_engine(state: Path, engine: Engine) -> None:
    """From now on the node starts with this one alone. Raises OSError."""
    replace_file(state / FILE_NAME, f"{engine}\n".encode(), 0o644)


def last_engine(state: Path) -> Engine | None:
    """None: no node ever ran here, and either may. Raises as `kept_engine`."""
    has_run = (state / FILE_NAME).exists() or (state / _STATE_FILE).exists()
    return kept_engine(state) if has_run else None
