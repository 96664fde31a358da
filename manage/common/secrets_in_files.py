"""Masks passwords and other secrets before they are written to a report."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress

from cib.access.masking import find_secrets, find_urls
from cib.tree.xml import Element, MalformedXml, descendants, parse_xml, to_line, to_text
from ipc.access.secret_masking import MASK, PATTERNS, embedded_secrets, is_secret, masked_text, masked_urls
from manage.common.secrets_in_lines import masked_line

_TAG = re.compile(r"""(<!--.*?-->|<\w+(?:\s+[\w.-]+\s*=\s*(?:"[^"<]*"|'[^'<]*'))*\s*/?>)""", re.DOTALL)
_ANY_VALUE = re.compile(r"""(\bvalue\s*=\s*)(?:"[^"\n]*"?|'[^'\n]*'?)""")
_FREE_TEXT = ("value", "description", "exit-reason")
_TRACED_PARAMETER = re.compile(r"(?m)(?:^|\\n)OCF_RESKEY_([\w.-]+)=(.*?)(?=$|\\n[A-Z_][\w.-]*=)")
"""A parameter in the environment that a trace lists. A shell may write the list as one line with escaped newlines."""
RAW = ":raw"
"""The suffix of a pattern whose values are also masked where they appear without their name, as in crmsh."""


class Masking:
    """Masks secret parameter values in the files of a cluster report.

    A parameter is secret if its name matches a pattern from the user or from `PATTERNS`. In a
    pattern, both `*` and `.*` match any characters. Mask the CIBs first, because they provide the values to search for
    in other files.

    Any URL may contain a token, so only its scheme and host remain. Set `keeps_urls` for a text that the user will load
    again.
    """

    def __init__(self, patterns: tuple[str, ...] = (), *, keeps_urls: bool = False) -> None:
        self._keeps_urls = keeps_urls
        self._patterns = tuple(each.replace(".*", "*").removesuffix(RAW) for each in (*PATTERNS, *patterns))
        self._raw = tuple(each.replace(".*", "*").removesuffix(RAW) for each in patterns if each.endswith(RAW))
        self._raw_values: set[str] = set()
        self._raw_expression: re.Pattern[str] | None = None
        self._secrets: set[str] = set()
        self._recipients: set[str] = set()
        self.values: defaultdict[str, set[str]] = defaultdict(set)
        """The unmasked values of each parameter and attribute in the CIBs that were processed so far."""

    def document(self, data: bytes) -> bytes:
        """Return a CIB with its secrets masked. If the XML is damaged, each intact tag is masked separately."""
        try:
            root = parse_xml(data)
        except MalformedXml:
            parts = _TAG.split(data.decode(errors="surrogateescape"))
            return "".join(map(self._fragment, parts)).encode(errors="surrogateescape")
        self._mask(root)
        return to_text(root, declaration=data.startswith(b"<?xml")).encode()

    def _fragment(self, text: str) -> str:
        is_open = not text.endswith(("/>", "-->"))
        with suppress(MalformedXml, UnicodeError):
            if _TAG.fullmatch(text):
                root = parse_xml(f"<part>{text[:-1] + '/>' if is_open else text}</part>")
                before = to_line(root)
                self._mask(root)
                masked = text if to_line(root) == before else to_line(root[0])
                return masked.replace("/>", ">") if is_open else masked
        # The name that belongs to a value may be in the damaged part.
        return self.text(_ANY_VALUE.sub(rf'\g<1>"{MASK}"', masked_line(text)[0]))

    def _mask(self, root: Element) -> None:
        for pair in root.iter("nvpair"):
            self.values[pair.get("name", "")].add(pair.get("value", ""))
        known = len(self._raw_values)
        for place, masked in find_secrets(root, self._patterns).items():
            name, value = place.name, place.value
            self._secrets.update(
                [value] if is_secret(name, self._patterns) else embedded_secrets(value, self._patterns)
            )
            if is_secret(name, self._raw):
                self._raw_values.add(value)
            elif place.element.tag == "recipient" and place.attribute == "value":
                self._recipients.add(value)
            place.write(masked)
        for place in () if self._keeps_urls else find_urls(root):
            place.write(masked_urls(place.value))
        if len(self._raw_values) > known:
            self._raw_expression = _any_of(self._raw_values)
        for element in descendants(root) if self._raw_values else ():
            for name in filter(element.get, _FREE_TEXT):
                element.set(name, self.raw(element.get(name, "")))

    def text(self, text: str) -> str:
        """Return the text with the values in assignments such as `password=...` masked."""
        for recipient in sorted(self._recipients, key=len, reverse=True):  # An alert agent may have logged its URL.
            text = text.replace(recipient, MASK)
        text = masked_text(self.raw(text), self._patterns)
        return text if self._keeps_urls else masked_urls(text)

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
