"""Structured log records, called notes, which pure cores return instead of writing to a log."""

from typing import Literal

import msgspec

from ipc.text.control_characters import as_one_message

Level = Literal["debug", "info", "notice", "warning", "error", "critical"]


class Note(msgspec.Struct, frozen=True, tag=True):
    """A structured log record.

    `event` is a stable dotted name such as `view.installed`, `text` is a sentence for people, and `fields` holds data
    for programs. Levels from `notice` upwards are logged by default. Use them for cluster decisions and for conditions
    that need an administrator.
    """

    level: Level
    event: str
    text: str
    fields: dict[str, str | int | bool] = {}


def render(note: Note) -> str:
    """Format a record as a log line without the timestamp and process name: `level: text [event key=value ...]`."""
    tail = " ".join(f"{key}={_quoted(value)}" for key, value in note.fields.items())
    return f"{note.level}: {as_one_message(note.text)} [{note.event}{' ' + tail if tail else ''}]"


def _quoted(value: str | int | bool) -> str:
    """Quote a field value, so that user-supplied text cannot break out of its quotes or the line."""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    if not text.isprintable():
        text = "".join(each if each.isprintable() else repr(each)[1:-1] for each in text)
    # Double quotes become single quotes. An apostrophe between them must not end a quoted secret for the masking.
    text = "'".join(part.replace("'", "`") if index % 2 else part for index, part in enumerate(text.split('"')))
    return f'"{text}"' if " " in text or "]" in text or not text else text
