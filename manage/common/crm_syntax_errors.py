"""Errors in crm configuration lines, with position markers and spelling suggestions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ipc import exit_codes
from ipc.lazy_import import on_demand
from ipc.tool_error import Failure

if TYPE_CHECKING:
    import difflib

    from manage.common import secrets_in_lines
else:
    secrets_in_lines = on_demand("manage.common.secrets_in_lines")
    difflib = on_demand("difflib")


class LanguageError(Failure):
    """A line of crm configuration syntax is invalid, or the object that it defines cannot be created.

    `subject` is the object type or command, such as "primitive". `start` and `end` locate the offending word in `line`.
    If the position is unknown, `start` is negative.

    `syntax` is true if the line would be invalid in any configuration. When several objects are loaded together,
    `about` is the object that failed.

    The error's text and details hide the line's secrets, because they may end up in a deployment log. Both are computed
    on access, because a caller may add the line later.
    """

    rc = exit_codes.DATA_ERROR

    def __init__(
        self,
        subject: str,
        message: str,
        line: str = "",
        start: int = -1,
        end: int = -1,
        syntax: bool = False,
        about: object = None,
        word: str = "",
    ) -> None:
        Exception.__init__(self, subject, message)
        self.subject = subject
        self.message = message
        self.line = line
        self.start = start
        self.end = end
        self.syntax = syntax
        self.about = about
        self.word = word
        """The offending word. A caller that has the line uses it to set `start` and `end`."""

    def __str__(self) -> str:
        return self.text

    @property
    def text(self) -> str:  # type: ignore[override]
        """The message, prefixed with the subject."""
        message = secrets_in_lines.masked_message(self.message, self.line, self.start, self.end)
        return f"{'syntax in ' if self.syntax else ''}{self.subject}: {message}" if self.subject else message

    @property
    def details(self) -> tuple[str, ...]:  # type: ignore[override]
        """The line, shortened if it is long, and a second line with carets under the offending word."""
        if self.start < 0:
            return ()
        line, start, end = secrets_in_lines.masked_line(self.line, self.start, self.end)
        left = max(0, start - 50)
        shown = line.replace("\t", " ").replace("\n", " ")[left : left + 100]
        width = max(1, min(end, left + 100) - start)
        return f"  {shown}", "  " + " " * (start - left) + "^" * width


def did_you_mean(word: str, known: list[str] | tuple[str, ...]) -> str:
    """Return `; did you mean 'x'?` for a unique completion or close match of `word`, or an empty string."""
    longer = [name for name in known if word and name.lower().startswith(word.lower())]
    if len(longer) == 1:
        return f"; did you mean '{longer[0]}'?"
    close = difflib.get_close_matches(word.lower(), [name.lower() for name in known], n=1, cutoff=0.6)
    if not close:
        return ""
    original = next(name for name in known if name.lower() == close[0])
    return f"; did you mean '{original}'?"
