"""Stores each transition's scheduler input in a file that `crm_simulate -x` can replay."""

import bz2
import os
import re
from collections import deque
from pathlib import Path

from cib.values.parameter_digests import FEATURE_SET, WITH_REMOTE_NODES
from ipc.files.permissions import make_directory

_START = re.compile(rb"(?:<\?[^>]*\?>\s*)?<cib\b")
_NAME = re.compile(r"pe-[a-z]+-([0-9]{1,9})\.bz2$")
_OLD_TIME = re.compile(rb' execution-date="[^"]*"')


def as_input(document: bytes, at: int) -> bytes:
    """Add the execution date and feature set to a CIB, so that it can be replayed as a scheduler input. XML that is not
    a CIB is returned unchanged.

    Pacemaker's tools need the feature set. Without it, they assume a CIB from before 2013 and ignore its fail counts.
    """
    start = _START.match(document)
    if start is None:
        return document
    end = document.find(b">", start.end())
    head = _OLD_TIME.sub(b"", document[start.end() : end])
    head = head.replace(b'"%s"' % WITH_REMOTE_NODES.encode(), b'"%s"' % FEATURE_SET.encode())  # Unknown to Pacemaker.
    added = b' execution-date="%d"' % at
    if b" crm_feature_set=" not in head:
        added += b' crm_feature_set="%s"' % FEATURE_SET.encode()
    return document[: start.end()] + added + head + document[end:]


class InputFiles:
    """The files pe-input-N.bz2 and pe-error-N.bz2 in state/pengine, where N is the transition number.

    They are only used for troubleshooting, so it is acceptable that a crash loses the latest one.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._kept: dict[str, deque[Path]] = {}
        """The saved files of each kind, oldest first."""

    def last_number(self) -> int:
        """Return the highest saved transition number, or 0 if there is none."""
        try:
            return max(
                (int(found[1]) for name in os.listdir(self._directory) if (found := _NAME.match(name))), default=0
            )
        except OSError:
            return 0

    def keep(self, number: int, document: bytes, kind: str, at: int, limit: int) -> Path:
        """Save the input of the scheduler run at Unix time `at` and return its path, or raise `OSError`.

        The newest `limit` files of each kind are kept. A negative limit keeps all files.
        """
        make_directory(self._directory, 0o750)
        if kind not in self._kept:
            # Sort by time, because files of releases before 1.2 can have higher numbers.
            found = self._directory.glob(f"pe-{kind}-*.bz2")
            self._kept[kind] = deque(sorted(found, key=lambda each: (each.stat().st_mtime_ns, len(each.name), each)))
        path, kept = self._directory / f"pe-{kind}-{number}.bz2", self._kept[kind]
        draft = path.with_suffix(".new")
        draft.write_bytes(bz2.compress(as_input(document, at)))
        draft.replace(path)
        kept.append(path)
        while 0 <= limit < len(kept):
            kept.popleft().unlink(missing_ok=True)
        return path
