"""What puts something right, for people and for programs."""

from __future__ import annotations

from msgspec import Struct


class Remedy(Struct, frozen=True):
    """A command that puts something right: a shell prints the text, a page can have a button for it."""

    action: str
    """The command without what it is given, as `crm resource manage`; empty where no command does it."""
    arguments: tuple[str, ...]
    text: str
    """For people: a clause that names the command."""

    def __str__(self) -> str:
        return self.text


def remedy(action: str, *arguments: str, text: str = "{}") -> Remedy:
    """A remedy whose text has the whole command, in quotes, in the place of {}."""
    return Remedy(action, arguments, text.replace("{}", f"'{' '.join((action, *arguments))}'"))
