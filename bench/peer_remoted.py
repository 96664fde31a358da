"""Provides pacemaker-remoted by unpacking its Debian package, which conflicts with the pacemaker package."""

import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.pacemaker_cluster import TOOLS, missing

PACKAGE = "pacemaker-remote"
DAEMON = Path(TOOLS, "pacemaker-remoted")
FETCH_S = 60


@contextmanager
def peer_remoted(named: Path | None) -> Iterator[Path | str]:
    """Provide a path to pacemaker-remoted that lab nodes can use, or a string that explains why it is unavailable."""
    if reason := missing():
        yield reason
    elif named is not None:
        yield named.resolve() if named.is_file() else f"{named} not found"
    elif DAEMON.is_file():
        yield DAEMON
    else:
        with tempfile.TemporaryDirectory(prefix="pacekeeper-bench-") as directory:
            yield _fetched(Path(directory))


def _fetched(directory: Path) -> Path | str:
    """Download and unpack the version that matches the installed Pacemaker libraries."""
    script = f"apt-get -qq download \"{PACKAGE}=$(dpkg-query -Wf '${{Version}}' pacemaker)\" && dpkg -x ./*.deb ."
    try:
        done = subprocess.run(
            ["sh", "-c", script], cwd=directory, capture_output=True, text=True, timeout=FETCH_S, check=False
        )
    except subprocess.TimeoutExpired:
        trouble = f"timed out after {FETCH_S} s"
    else:
        if not done.returncode:
            return directory / DAEMON.relative_to("/")
        trouble = done.stderr.strip().rpartition("\n")[2]
    return f"cannot download {PACKAGE} ({trouble}); give the path of pacemaker-remoted with --peer-remoted"
