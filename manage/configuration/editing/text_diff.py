"""Line and word diffs of texts and cluster configurations."""

from __future__ import annotations

import difflib
import re
from collections.abc import Callable, Hashable
from functools import partial
from typing import NamedTuple

from cib.access.masking import without_secrets
from cib.tree.xml import Element, MalformedXml, parse_xml, to_line, to_text, without_status
from ipc import exit_codes
from ipc.access.secret_masking import PATTERNS
from ipc.tool_error import Failure
from manage.configuration.editing.comments import comment_lines_above
from manage.configuration.editing.sections import configuration_in, kind_of
from manage.configuration.editing.show import formatter_for, referenced_ids, select, text_of
from manage.configuration.editing.working_copy import WorkingCopy

CONTEXT = 3
"""The number of context lines around each change."""


class _Line(NamedTuple):
    """A line of a configuration. A diff compares `real`, so it detects a changed secret, and prints `masked()`."""

    real: str
    masked: Callable[[], str]


def differences(old: str, new: str, names: tuple[str, str], context: int = CONTEXT) -> list[str]:
    """Return the lines of a unified diff, or an empty list if the texts are equal."""
    return list(difflib.unified_diff(_split(old), _split(new), *names, lineterm="", n=context))


def configuration_differences(
    before: Element | bytes, after: Element | bytes, names: tuple[str, str], context: int = CONTEXT
) -> list[str]:
    """Return a unified diff of two CIBs' configurations in crm syntax. Raises Failure.

    Secrets are masked, but a changed secret still appears as a changed line.
    """
    return _masked_differences(*_lines_of_both(before, after, PATTERNS), names, context)


def exact_differences(before: Element, after: Element, names: tuple[str, str], obscure: tuple[str, ...]) -> list[str]:
    """Return a diff of two CIBs, with secrets masked.

    The diff uses crm syntax. If the CIBs look the same in crm syntax, it uses XML instead.
    """
    if found := _masked_differences(*_lines_of_both(before, after, obscure), names, CONTEXT):
        return found
    roots = map(configuration_in, (before, after))
    old, new = (_paired(to_text(each), partial(_masked_xml, each, obscure)) for each in roots)
    return _masked_differences(old, new, names, CONTEXT)


def configuration_text(data: bytes) -> str:
    """Return a CIB's configuration in crm syntax, with secrets masked. Raises Failure."""
    copy = _configuration_of(data)
    return text_of(copy, select(copy, []))


def _masked_differences(old: list[_Line], new: list[_Line], names: tuple[str, str], context: int) -> list[str]:
    matcher = difflib.SequenceMatcher(None, [each.real for each in old], [each.real for each in new])
    found = []
    for hunk in matcher.get_grouped_opcodes(context):
        found.append(f"@@ -{_range(hunk[0][1], hunk[-1][2])} +{_range(hunk[0][3], hunk[-1][4])} @@")
        for kind, a, b, c, d in hunk:
            found += ((" " if kind == "equal" else "-") + line.masked() for line in old[a:b])
            found += (f"+{line.masked()}" for line in new[c:d] if kind != "equal")
    return [f"--- {names[0]}", f"+++ {names[1]}", *found] if found else []


def _range(start: int, end: int) -> str:
    """Format a range of lines for the header of a hunk."""
    return str(end) if end - start == 1 else f"{start + 1 if end > start else start},{end - start}"


def _lines_of_both(
    before: Element | bytes, after: Element | bytes, obscure: tuple[str, ...]
) -> tuple[list[_Line], list[_Line]]:
    """Return two configurations in crm syntax.

    An unchanged object is formatted once, for the line numbers. Only the objects that a diff prints are masked.
    """
    texts: dict[Hashable, str] = {}

    def lines_of(copy: WorkingCopy) -> list[_Line]:
        real = formatter_for(copy, obscure=())
        masked = formatter_for(copy, obscure=obscure)
        context = referenced_ids(copy.root), frozenset(copy.node_names())
        lines = []
        for each in select(copy, []):
            key = context, kind_of(each), to_line(each), *comment_lines_above(each)
            if key not in texts:
                texts[key] = real([each])
            lines += _paired(texts[key], partial(masked, [each]))
        return lines

    return lines_of(_configuration_of(before)), lines_of(_configuration_of(after))


def _paired(real: str, mask: Callable[[], str]) -> list[_Line]:
    """Return the lines of a text. `mask` returns the same lines with secrets masked, and is called at most once."""
    lines = _split(real)
    pairs: list[tuple[str, str]] = []

    def masked(number: int) -> str:
        if not pairs:
            pairs.extend(zip(lines, _split(mask()), strict=True))
        return pairs[number][1]

    return [_Line(line, partial(masked, number)) for number, line in enumerate(lines)]


def _split(text: str) -> list[str]:
    """Split a text at newlines only. `splitlines` would also split a value at characters such as U+2028."""
    return text.removesuffix("\n").split("\n") if text else []


def _masked_xml(element: Element, obscure: tuple[str, ...]) -> str:
    return to_text(without_secrets(element, obscure))


def _configuration_of(cib: Element | bytes) -> WorkingCopy:
    try:
        return WorkingCopy(without_status(parse_xml(cib) if isinstance(cib, bytes) else cib))
    except MalformedXml as error:
        raise Failure(exit_codes.DATA_ERROR, f"the document is not well-formed: {error}") from None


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
