"""Masks passwords and other secrets before they are written to a report."""

from __future__ import annotations

import re
from html import unescape

from manage.language.secret_values import MASK, PATTERNS, is_masked, masked_text

_PAIR = re.compile(rb"<nvpair\b(?:\s+[\w:.-]+\s*=\s*(?:\"[^\"]*\"|'[^']*'))*\s*/?>")
_NAME = re.compile(rb"\sname\s*=\s*(?:\"([^\"]*)\"|'([^']*)')")
_VALUE = re.compile(rb"(\svalue\s*=\s*)(\"[^\"]*\"|'[^']*')")


class Masking:
    """Masks secret parameter values in the files of a cluster report.

    A parameter is secret if its name matches a pattern from the user or from `manage.language.secret_values`. In a
    pattern, both `*` and `.*` match any characters.
    """

    def __init__(self, patterns: tuple[str, ...] = ()) -> None:
        self._patterns = tuple(each.replace(".*", "*") for each in (*PATTERNS, *patterns))

    def document(self, data: bytes) -> bytes:
        """Return a CIB in which the values of secret parameters and attributes are masked, and nothing else
        is changed.
        """
        return _PAIR.sub(self._pair, data)

    def _pair(self, found: re.Match[bytes]) -> bytes:
        name = _NAME.search(found[0])
        said = b"" if name is None else name[1] if name[1] is not None else name[2]
        value = _VALUE.search(found[0])
        text = "" if value is None else unescape(value[2][1:-1].decode(errors="replace"))
        if not is_masked(said.decode(errors="replace"), text, self._patterns):
            return found[0]
        return _VALUE.sub(rb'\g<1>"' + MASK.encode() + rb'"', found[0])

    def text(self, text: str) -> str:
        """Return the text with the values in assignments such as `password=...` masked."""
        return masked_text(text, self._patterns)

    def corosync_conf(self, text: str) -> str:
        """Return the text of corosync.conf with any inline key masked."""
        return self.text(re.sub(r"(?m)^([ \t#]*key[ \t]*:[ \t]*).+", rf"\g<1>{MASK}", text))

    def ha_cf(self, text: str) -> str:
        """Return the text of ha.cf with all fencing device parameters masked, because any of them may be secret."""
        lines = [re.sub(r"^(\s*stonith_host\s+\S+\s+\S+\s+).+", rf"\g<1>{MASK}", line) for line in text.splitlines()]
        return self.text("".join(f"{line}\n" for line in lines))
