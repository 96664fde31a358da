"""Rejects the arguments that a command does not use."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import takewhile

from crmsh.levels.framework.command_framework import CommandError, ShellSession


def without_comment(words: Sequence[str]) -> list[str]:
    """Return the words before a trailing `#` comment."""
    return list(takewhile(lambda word: not word.startswith("#"), words))


def reject_stray(
    session: ShellSession, words: Sequence[str], known: Sequence[str] = (), *, ignored: Sequence[str] = ()
) -> None:
    """Raise CommandError if one of `words` is neither `known` nor `ignored`.

    `ignored` has the words that crmsh accepts and that have no effect here. They cause a warning.
    """
    for word in without_comment(words):
        if word in ignored:
            session.warning(f"ignoring '{word}', which is accepted only for compatibility with crmsh")
        elif word not in known:
            if session.has_copy:
                session.copy.note_refusal()  # The end of a script must not commit the changes either.
            raise CommandError(f"unexpected argument '{word}': nothing was changed. For the usage, add --help")
