"""Masks passwords and other secrets before they are written to a report."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable
from html import unescape

from ipc.access.secret_masking import embedded_secrets, is_secret
from manage.language.secret_values import MASK, PATTERNS, is_masked, masked_text

_PAIR = re.compile(rb"<nvpair\b(?:\s+[\w:.-]+\s*=\s*(?:\"[^\"]*\"|'[^']*'))*\s*/?>")
_NAME = re.compile(rb"\sname\s*=\s*(?:\"([^\"]*)\"|'([^']*)')")
_VALUE = re.compile(rb"(\svalue\s*=\s*)(\"[^\"]*\"|'[^']*')")
_FREE_TEXT = re.compile(rb'(\s(?:value|description|exit-reason)=")([^"]*)')
_TRACED_PARAMETER = re.compile(r"(?m)(?:^|\\n)OCF_RESKEY_([\w.-]+)=(.*?)(?=$|\\n[A-Z_][\w.-]*=)")
"""A parameter in the environment that a trace lists. A shell may write the list as one line with escaped newlines."""
RAW = ":raw"
"""The suffix of a pattern whose values are also masked where they appear without their name, as in crmsh."""


class Masking:
    """Masks secret parameter values in the files of a cluster report.

    A parameter is secret if its name matches a pattern from the user or from `manage.language.secret_values`. In a
    pattern, both `*` and `.*` match any characters. Mask the CIBs first, because they provide the values to search for
    in other files.
    """

    def __init__(self, patterns: tuple[str, ...] = ()) -> None:
        self._patterns = tuple(each.replace(".*", "*").removesuffix(RAW) for each in (*PATTERNS, *patterns))
        self._raw = tuple(each.replace(".*", "*").removesuffix(RAW) for each in patterns if each.endswith(RAW))
        self._raw_values: set[str] = set()
        self._raw_expression: re.Pattern[str] | None = None
        self._secrets: set[str] = set()
        self.values: defaultdict[str, set[str]] = defaultdict(set)
        """The unmasked values of each parameter and attribute in the CIBs that were processed so far."""

    def document(self, data: bytes) -> bytes:
        """Return a CIB in which the values of secret parameters and attributes are masked, and nothing else
        is changed.
        """
        data = _PAIR.sub(self._pair, data)
        if not self._raw_values:
            return data
        self._raw_expression = _any_of(self._raw_values)
        return _FREE_TEXT.sub(lambda found: found[1] + self.raw(found[2].decode(errors="replace")).encode(), data)

    def _pair(self, found: re.Match[bytes]) -> bytes:
        name = _NAME.search(found[0])
        said = b"" if name is None else name[1] if name[1] is not None else name[2]
        value = _VALUE.search(found[0])
        text = "" if value is None else unescape(value[2][1:-1].decode(errors="replace"))
        key = said.decode(errors="replace")
        self.values[key].add(text)
        if not is_masked(key, text, self._patterns):
            return found[0]
        self._secrets.update([text] if is_secret(key, self._patterns) else embedded_secrets(text, self._patterns))
        if is_secret(key, self._raw):
            self._raw_values.add(text)
        return _VALUE.sub(rb'\g<1>"' + MASK.encode() + rb'"', found[0])

    def text(self, text: str) -> str:
        """Return the text with the values in assignments such as `password=...` masked."""
        return masked_text(self.raw(text), self._patterns)

    def raw(self, text: str) -> str:
        """Return the text with the values of the `RAW` patterns masked."""
        return text if self._raw_expression is None else self._raw_expression.sub(MASK, text)

    def trace(self, text: str) -> str:
        """Return an agent's shell trace with every occurrence of a secret parameter's value masked.

        The trace begins with the agent's environment, which includes the secrets that are stored outside the CIB.
        """
        secrets = set(self._secrets)
        for name, value in _TRACED_PARAMETER.findall(text):
            if is_secret(name, self._patterns) or "lrm://" in self.values.get(name, ()):
                secrets.add(value)
        # The shell escapes quotes and backslashes, so only the parts between them appear literally.
        return self.text(_any_of(part for each in secrets for part in re.split(r"['\"\\\s]", each)).sub(MASK, text))

    def corosync_conf(self, text: str) -> str:
        """Return the text of corosync.conf with any inline key masked."""
        return self.text(re.sub(r"(?m)^([ \t#]*key[ \t]*:[ \t]*).+", rf"\g<1>{MASK}", text))

    def ha_cf(self, text: str) -> str:
        """Return the text of ha.cf with all fencing device parameters masked, because any of them may be secret."""
        lines = [re.sub(r"^(\s*stonith_host\s+\S+\s+\S+\s+).+", rf"\g<1>{MASK}", line) for line in text.splitlines()]
        return self.text("".join(f"{line}\n" for line in lines))


def _any_of(values: Iterable[str]) -> re.Pattern[str]:
    return re.compile("|".join(map(re.escape, sorted(filter(None, values), key=len, reverse=True))) or "(?!)")
