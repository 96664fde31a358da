"""Line and word diffs of texts and cluster configurations."""

from __future__ import annotations

import difflib
import re

from cib.access.masking import without_secrets
from cib.tree.xml import Element, MalformedXml, serialise, to_text, without_status
from ipc import exit_codes
from ipc.access.secret_masking import PATTERNS
from ipc.tool_error import Failure
from manage.configuration.sections import configuration_in
from manage.configuration.show import select, text_of
from manage.configuration.working_copy import WorkingCopy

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
    return _masked_differences(_with_masks(before), _with_masks(after), names, context)


def exact_differences(before: Element, after: Element, names: tuple[str, str], obscure: tuple[str, ...]) -> list[str]:
    """Return a diff of two CIBs, with secrets masked.

    The diff uses crm syntax. If the CIBs look the same in crm syntax, it uses XML instead.
    """
    old, new = (_with_masks(serialise(without_status(each)), obscure) for each in (before, after))
    if old == new:
        roots = map(configuration_in, (before, after))
        old, new = (_paired(to_text(each), to_text(without_secrets(each, obscure))) for each in roots)
    return _masked_differences(old, new, names, CONTEXT)


def _masked_differences(old: str, new: str, names: tuple[str, str], context: int) -> list[str]:
    found = []
    for line in differences(old, new, names, context):
        _, is_pair, shown = line.partition(_SHOWN)
        found.append(line[0] + shown if is_pair else line)
    return found


def configuration_text(data: bytes) -> str:
    """Return a CIB's configuration in crm syntax, with secrets masked. Raises Failure."""
    return _text(data, PATTERNS)


def _with_masks(data: bytes, obscure: tuple[str, ...] = PATTERNS) -> str:
    """Return the configuration in crm syntax, with each line in two forms: with secrets and with secrets masked.

    A diff can then detect a changed secret without showing it.
    """
    return _paired(_text(data, ()), _text(data, obscure))


def _paired(real: str, masked: str) -> str:
    pairs = zip(real.splitlines(), masked.splitlines(), strict=True)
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
