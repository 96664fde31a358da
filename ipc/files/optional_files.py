"""Read files whose absence is not an error, such as those in /proc and /sys."""

import os


def text_or_empty(path: str | os.PathLike[str], *, limit: int = -1, errors: str = "replace") -> str:
    """Return a UTF-8 file's text, or its first `limit` characters. Return "" if the file is missing or unreadable."""
    try:
        with open(path, encoding="utf-8", errors=errors) as file:
            return file.read(limit)
    except OSError:
        return ""
