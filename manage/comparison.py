"""What differs between two texts, or between the configurations of two documents."""

from __future__ import annotations

import difflib
import re

from cib.tree.xml import MalformedXml
from ipc import exit_codes
from manage.configuration.show import select, text_of
from manage.configuration.working_copy import WorkingCopy
from manage.ground.failure import Failure
from manage.language.secret_values import PATTERNS

CONTEXT = 3
"""So many equal lines are shown around what differs."""
_SHOWN = "\0"
"""Stands between a line as it is and as it is shown; no line has it."""


def differences(old: str, new: str, names: tuple[str, str], context: int = CONTEXT) -> list[str]:
    """What differs, line by line as `diff -u` has it; empty where nothing does."""
    return list(difflib.unified_diff(old.splitlines(), new.splitlines(), *names, lineterm="", n=context))


def configuration_differences(before: bytes, after: bytes, names: tuple[str, str], context: int = CONTEXT) -> list[str]:
    """The configurations of two documents compared in the shell's language.

    Secret values are masked, but that one was changed is seen. Raises Failure.
    """
    found = []
    for line in differences(_with_masks(before), _with_masks(after), names, context):
        _, is_pair, shown = line.partition(_SHOWN)
        found.append(line[0] + shown if is_pair else line)
    return found


def configuration_text(data: bytes) -> str:
    """The configuration of a document in the shell's language, with secret values masked. Raises Failure."""
    return _text(data, PATTERNS)


def _with_masks(data: bytes) -> str:
    """Each line as it is and as it is shown: lines are compared by the former."""
    pairs = zip(_text(data, ()).splitlines(), _text(data, PATTERNS).splitlines(), strict=True)
    return "\n".join(f"{line}{_SHOWN}{shown}" for line, shown in pairs)


def _text(data: bytes, obscure: tuple[str, ...]) -> str:
    try:
        copy = WorkingCopy.from_bytes(data)
    except MalformedXml as error:
        raise Failure(exit_codes.DATA_ERROR, f"the document is not well-formed: {error}") from None
    return text_of(copy, select(copy, []), obscure=obscure)


def word_differences(old: str, new: str) -> str:
    """The lines that differ with what went as [-old-] and what came as {+new+}."""
    found: list[str] = []
    before, after = old.splitlines(), new.splitlines()
    for kind, a, b, c, d in difflib.SequenceMatcher(None, before, after, autojunk=False).get_opcodes():
        if kind != "equal":
            found += _words("\n".join(before[a:b]), "\n".join(after[c:d])).splitlines()
    return "\n".join(found)


def _words(old: str, new: str) -> str:
    before, after = (re.findall(r"\s+|\S+", text) for text in (old, new))
    text = ""
    for kind, a, b, c, d in difflib.SequenceMatcher(None, before, after, autojunk=False).get_opcodes():
        if kind == "equal":
            text += "".join(before[a:b])
            continue
        went, came = "".join(before[a:b]), "".join(after[c:d])
        text += (f"[-{went}-]" if went else "") + (f"{{+{came}+}}" if came else "")
    return text
