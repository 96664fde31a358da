"""Parses the arguments of a shell command according to its usage line."""

from __future__ import annotations

import re

from crmsh.levels.framework.command_framework import CommandError
from manage.common.option_parser import NONE, REQUIRED, Option, Parsed, UsageError, parse

_OPTION = re.compile(r" \[(-[\w|-]+)(?: ([A-Z/]+))?\]…?")


def parse_options(usage: str, arguments: list[str]) -> Parsed:
    """Parse arguments by a usage line such as `copy [-q|--quiet] [--from NODE] RSC [NODE…]`. Raises CommandError.

    `|` separates the names of one option, and the last name is the option's key in the result. The words in capitals
    are the positional arguments: brackets make one optional, and `…` repeats it.

    A typing error must not change what a command does. Options therefore cannot be abbreviated or combined, and a
    value cannot be blank, as from an unset shell variable, or start with `-` unless it is a TIME such as `-2h`.
    """
    options = []
    for alternatives, value in _OPTION.findall(usage):
        names = tuple(alternatives.split("|"))
        options.append(Option(names[-1], names, value=REQUIRED if value else NONE, metavar=value))
    words = _OPTION.sub("", usage).split()
    try:
        given = parse(tuple(options), arguments, exact=True)
        _check_values(options, given)
        _check_count([word for word in words if word.isupper()], given.words)
    except UsageError as error:
        command = " ".join(word for word in words if not word.isupper())
        raise CommandError(f"{command}: {error.text}", (f"  usage: {usage}",)) from None
    return given


def _check_values(options: list[Option], given: Parsed) -> None:
    for option in options:
        for value in given.all(option.key) if option.value == REQUIRED else ():
            if not value.strip() or (value.startswith("-") and option.metavar != "TIME"):
                raise UsageError(f"{option.key} needs a value, not '{value}'")


def _check_count(expected: list[str], words: list[str]) -> None:
    required = [name for name in expected if not name.startswith("[")]
    if len(words) < len(required):
        raise UsageError(f"{required[len(words)].rstrip('…')} is missing")
    if len(words) > len(expected) and not any("…" in name for name in expected):
        raise UsageError(f"unexpected argument '{words[len(expected)]}'")
