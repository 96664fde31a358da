"""What the policy engine was given for each transition, kept as files that can be replayed (crm_simulate -x)."""

import bz2
import os
import re
from collections import deque
from pathlib import Path

from cib.values.parameter_digests import FEATURE_SET, WITH_REMOTE_NODES
from ipc.modes import make_directory

_START = re.compile(rb"(?:<\?[^>]*\?>\s*)?<cib\b")
_NAME = re.compile(r"pe-[a-z]+-([0-9]{1,9})\.bz2$")
_OLD_TIME = re.compile(rb' execution-date="[^"]*"')


def as_input(document: bytes, at: int) -> bytes:
    """Return a document with what a replay must know: the time that the decision went by, and whose rules it follows.

    Without a feature set Pacemaker takes a document for one from before 2013, and does not see its fail counts. What is
    no `cib` element stays as it is.
    """
    start = _START.match(document)
    if start is None:
        return document
    end = document.find(b">", start.end())
    head = _OLD_TIME.sub(b"", document[start.end() : end])
    head = head.replace(b'"%s"' % WITH_REMOTE_NODES.encode(), b'"%s"' % FEATURE_SET.encode())  # no Pacemaker has it
    added = b' execution-date="%d"' % at
    if b" crm_feature_set=" not in head:
        added += b' crm_feature_set="%s"' % FEATURE_SET.encode()
    return document[: start.end()] + added + head + document[end:]


class InputFiles:
    """state/pengine: pe-input-N.bz2 and pe-error-N.bz2, where N is the number of the transition.

    They are for people who look for causes, so a crash may lose the last one.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._kept: dict[str, deque[Path]] = {}
        """By their kind, oldest first."""

    def last_number(self) -> int:
        """The highest that there is; 0: none."""
        try:
            return max(
                (int(found[1]) for name in os.listdir(self._directory) if (found := _NAME.match(name))), default=0
            )
        except OSError:
            return 0

    def keep(self, number: int, document: bytes, kind: str, at: int, limit: int) -> Path:
        """Write the document that was decided about at this time (seconds), and return the file. Raises OSError.

        Of a kind the newest `limit` files stay; with a negative one all do.
        """
        make_directory(self._directory, 0o750)
        if kind not in self._kept:
            # Not by their numbers, which earlier versions have given again and again.
            found = self._directory.glob(f"pe-{kind}-*.bz2")
            self._kept[kind] = deque(sorted(found, key=lambda each: (each.stat().st_mtime_ns, len(each.name), each)))
        path, kept = self._directory / f"pe-{kind}-{number}.bz2", self._kept[kind]
        draft = path.with_suffix(".new")
        draft.write_bytes(bz2.compress(as_input(document, at)))
        draft.replace(path)
        kept.append(path)
        while 0 <= limit < len(kept):
            kept.popleft().unlink(missing_ok=True)
        # Where a version that is gone back to goes on.
        (self._directory / f"pe-{kind}.last").write_text(f"{number + 1}\n", encoding="ascii")
        return path
