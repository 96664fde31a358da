"""Line and word diffs of texts and cluster configurations."""

from __future__ import annotations

import difflib
import re

from cib.tree.xml import MalformedXml
from ipc import exit_codes
from manage.common.tool_error import Failure
from manage.configuration.show import select, text_of
from manage.configuration.working_copy import WorkingCopy
from manage.language.secret_values import PATTERNS

CONTEXT = 3
"""The number of context lines around each change."""
_SHOWN = "\0"
"""Separates a line's real text from its masked text. It cannot occur in a line."""


def differences(old: str, new: str, names: tuple[str, str], context: int = CONTEXT) -> list[str]:
    """Return the lines of a unified diff, or an empty list if the texts are equal."""
    return list(difflib.unified_diff(old.splitlines(), new.splitlines(), *names, lineterm="", n=context))


def configuration_differences(before: bytes, after: bytes, names: tuple[str, str], context: int = CONTEXT) -> list[str]:
    """Return a unified diff of two CIBs' configurations in crm syntax. Raises Failure.

    Secrets are masked, but a changed secret still appears as a changed line.
    """
    found = []
    for line in differences(_with_masks(before), _with_masks(after), names, context):
        _, is_pair, shown = line.partition(_SHOWN)
        found.append(line[0] + shown if is_pair else line)
    return found


def configuration_text(data: bytes) -> str:
    """Return a CIB's configuration in crm syntax, with secrets masked. Raises Failure."""
    return _text(data, PATTERNS)


def _with_masks(data: bytes) -> str:
    """Return the configuration in crm syntax, with each line in two forms: with secrets and with secrets masked.

    A diff can then detect a changed secret without showing it.
    """
    pairs = zip(_text(data, ()).splitlines(), _text(data, PATTERNS).splitlines(), strict=True)
    return "\n".join(f"{line}{_SHOWN}{shown}" for line, shown in pairs)


def _text(data: bytes, obscure: tuple[str, ...]) -> str:
    try:
        copy = WorkingCopy.from_bytes(data)
    except MalformedXml as error:
        raise Failure(exit_codes.DATA_ERROR, f"the document is not well-formed: {error}") from None
    return text_of(copy, select(copy, []), obscure=obscure)


def word_differences(old: str, new: str) -> str:
    """Return the changed lines, marking removed words as [-old-] and added words as {+new+}."""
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
