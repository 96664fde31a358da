"""The base class of the errors that are reported to users.

This module imports nothing, so that tools called from monitor operations start quickly.
"""

INVALID_CHARACTER_MESSAGE = (
    "the input contains a control character or invalid UTF-8, which is not allowed in XML or in a name"
)


def is_invalid_character_error(error: Exception) -> bool:
    """Return whether an error was caused by a character that is invalid in XML, a file name or the encoding."""
    if isinstance(error, UnicodeEncodeError):
        return True
    return isinstance(error, ValueError) and any(text in str(error) for text in ("XML compatible", "embedded null"))


class Failure(Exception):
    """A request failed. `rc` is the tool's exit code, and `details` are additional lines to print.

    Catching this class also catches the errors of the CIB and of the controller's client. Catch a subclass to draw a
    conclusion from an error, for example that the cluster is stopped.
    """

    def __init__(self, rc: int, text: str, details: tuple[str, ...] = ()) -> None:
        super().__init__(text)
        self.rc, self.text, self.details = rc, text, details


class BackendError(Failure):
    """The CIB could not be read or the change was refused."""


def format_os_error(error: OSError) -> str:
    """Format an OSError as `FILE: reason`, omitting the file if there is none."""
    return f"{f'{error.filename}: ' if error.filename else ''}{error.strerror or error}"
