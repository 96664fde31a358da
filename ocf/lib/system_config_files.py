"""Read the machine's configuration files, to find out which addresses, mounts and exports belong to the machine."""

import glob
import re
from pathlib import Path

_COMMENT = re.compile(r"(?:^|[ \t])#.*", re.MULTILINE)


def read_all(*patterns: str) -> dict[str, str]:
    """Return the text of each readable file that matches a glob pattern, without comments and line continuations."""
    texts = {}
    for path in sorted(path for pattern in patterns for path in glob.glob(pattern)):
        try:
            text = Path(path).read_text(encoding="utf-8-sig", errors="surrogateescape")
        except OSError:
            continue
        texts[path] = _COMMENT.sub("", text).replace("\\\n", " ")
    return texts


def rows(*patterns: str) -> list[list[str]]:
    """Return the words of each non-empty line in the files that match a glob pattern."""
    return [words for text in read_all(*patterns).values() for line in text.splitlines() if (words := line.split())]
