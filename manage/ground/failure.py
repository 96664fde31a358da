"""How a tool fails: the base of every error that ends one. Imports nothing, since tools inside monitors load it."""

NO_TEXT = "a character in it can't stand in a document or a name (a control character, or bytes that are no UTF-8)"


def is_about_characters(error: Exception) -> bool:
    """Whether a text was refused for a character that XML, or a file's name, can't have, or that has no encoding."""
    if isinstance(error, UnicodeEncodeError):
        return True
    return isinstance(error, ValueError) and any(text in str(error) for text in ("XML compatible", "embedded null"))


class Failure(Exception):
    """What was asked cannot be done. `rc` is the tool's exit code, `details` are further lines to print."""

    def __init__(self, rc: int, text: str, details: tuple[str, ...] = ()) -> None:
        super().__init__(text)
        self.rc, self.text, self.details = rc, text, details


class BackendError(Failure):
    """The CIB could not be read or the change was refused."""


def in_words(error: OSError) -> str:
    """What the system has refused or could not do, with the file where there is one."""
    return f"{f'{error.filename}: ' if error.filename else ''}{error.strerror or error}"
