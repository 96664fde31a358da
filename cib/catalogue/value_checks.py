"""Validates the value of a setting against the setting's type."""

from __future__ import annotations

import re
from collections.abc import Callable

from cib.catalogue.option_definition import Setting
from cib.values.scalars import ValueFormatError, parse_boolean, parse_interval_ms, parse_score
from ipc.text.formatting import join_words

_BY_PARSER: dict[str, Callable[[str], object]] = {
    "boolean": parse_boolean,
    "duration": parse_interval_ms,
    "score": parse_score,
}
_BY_FORM = {
    "integer": (re.compile(r"[-+]?([0-9]+|INFINITY)$"), "a whole number"),
    "nonnegative_integer": (re.compile(r"[0-9]+$"), "a whole number, 0 or more"),
    "percentage": (re.compile(r"[0-9]+(\.[0-9]+)?%?$"), "a percentage (such as 80%)"),
    "time_of_day": (re.compile(r"(?:([01]?[0-9]|2[0-3]):[0-5][0-9]|never)$"), "a time such as 04:00, or never"),
    "port": (re.compile(r"[0-9]{1,5}$"), "a port number"),
}


def problem(setting: Setting, value: str) -> str:
    """Return a description of the expected format if the value is invalid, or else an empty string."""
    parse = _BY_PARSER.get(setting.kind)
    if parse is not None:
        try:
            parse(value)
        except ValueFormatError as error:
            return error.expected
    form, expected = _BY_FORM.get(setting.kind, (None, ""))
    if form is not None and not form.match(value):
        return expected
    known = (word.lower() for word in (*setting.words, *setting.old_words))
    if setting.words and value.lower() not in known:
        return join_words(setting.words, "or")
    return ""
