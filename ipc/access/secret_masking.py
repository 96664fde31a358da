"""Recognise and mask secrets by their parameter names or by the surrounding text."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from functools import lru_cache

MASK = "******"
PATTERNS = ("*passw*", "*passphrase*", "*secret*", "*api_key*", "*apikey*", "*token", "*webhook_url", "community")
"""The names whose values are masked by default. `community` is the SNMP password."""
SUSPECT_PATTERNS = ("*key*", "*token*", "*credential*")
"""Further names that are often harmless. They are masked only in the audit log and for remote nodes."""
_SETTING = re.compile(r"(?<![\w-])-{0,2}([\w-]{1,64})=[^\s,]")
_WORD = r"""(?:"[^"]{1,256}"|'[^']{1,256}'|[^\s"']+)"""
_NAMELESS = re.compile(
    "|".join(
        f"({before}){secret}"
        for before, secret in (
            (r"(?<![\w-])pass=", r"""[^\s,"']+"""),  # this and the next pattern are for mount.cifs(8)
            (r"(?<![\w-])user(?:name)?=[^\s,%]{1,128}%", r"""[^\s,"']+"""),
            (r";\s{0,4}(?i:pwd)=", r"""[^\s;"']+"""),  # an ODBC connection string
            (r"\bBearer +", r"""[^\s,"']+"""),
            # A password may contain "@" and "/". Digits before a "/" are a port.
            (r"://[^\s/:@\[]{0,128}:", r'(?!\d{1,5}/)(?:(?!://)[^\s"]){1,256}(?=@)'),
            (r"://[^\s/:@]{0,128}:", r"[^\s/@]{1,256}(?=@)"),
            (r"(?<![\w-])--passw(?:or)?d +(?!-)", _WORD),
            (r"\b(?:mysql|mariadb)[\w-]{0,16} (?:[^|;&\n]{0,256}? )?-p", _WORD),
            (r"\bredis-cli (?:[^|;&\n]{0,256}? )?-a +", _WORD),
            (r"\bipmitool (?:[^|;&\n]{0,256}? )?-P *", _WORD),
            (r"\bsshpass -p *", _WORD),
            (r"\bcurl (?:[^|;&\n]{0,256}? )?(?:-u|--user) *[^\s:]{1,128}:", _WORD),
        )
    )
)
"""Matches passwords that `PATTERNS` does not cover: in mount options, URLs and common commands."""
_URL = re.compile(r"(\w[\w+.-]{0,31}://)(?:([^/?#]*)@)?([^/?#]*)(.*)", re.DOTALL)


@lru_cache(maxsize=4096)
def is_secret(name: str, patterns: tuple[str, ...] = PATTERNS) -> bool:
    """Return whether a parameter or attribute name denotes a secret, ignoring case."""
    return any(fnmatchcase(name.lower(), pattern.lower()) for pattern in patterns)


def is_masked(name: str, value: str, patterns: tuple[str, ...] = PATTERNS) -> bool:
    """Return whether a parameter's value must be hidden in output, because it is a secret or contains one, as in
    `user=a,password=b`.

    `patterns` matches the names of secret parameters. With no patterns, nothing is hidden.
    """
    if is_secret(name, patterns):
        return True
    named = (is_secret(found[1], patterns) for found in _SETTING.finditer(value))
    return bool(patterns) and (any(named) or _NAMELESS.search(value) is not None)


def shown(name: str, value: str, patterns: tuple[str, ...] = PATTERNS) -> str:
    """Return a single named value for display, masked if it is secret."""
    return MASK if is_masked(name, value, patterns) else value


def masked_text(text: str, patterns: tuple[str, ...] = PATTERNS) -> str:
    """Return the text with secrets masked, such as those in `password=x` and `ftp://user:x@host`."""
    named = _assignments(patterns).sub(rf"\g<1>{MASK}", text)
    return _NAMELESS.sub(lambda found: f"{found[found.lastindex or 0]}{MASK}", named)


def masked_url(url: str) -> str | None:
    """Return a webhook's URL with only its scheme and host, because the path is often the credential.

    Return None if the text is not a URL, or has nothing to hide.
    """
    found = _URL.fullmatch(url)
    if found is None or not (found[2] or found[4].strip("/")):
        return None
    # With an unescaped "/" in the password, the apparent host is a part of the credentials.
    return f"{found[1]}{MASK}" if "@" in found[4] and ":" in found[3] else f"{found[1]}{found[3]}/{MASK}"


def embedded_secrets(text: str, patterns: tuple[str, ...] = PATTERNS) -> list[str]:
    """Return the parts of a text that `masked_text` replaces, without their quotes."""
    matches = (*_assignments(patterns).finditer(text), *_NAMELESS.finditer(text))
    return [text[found.end(found.lastindex or 0) : found.end()].strip("\"'") for found in matches]


@lru_cache(maxsize=8)
def _assignments(patterns: tuple[str, ...]) -> re.Pattern[str]:
    # Limit the name length, so that matching long log lines stays fast.
    words = [re.escape(each).replace(r"\*", r"[\w-]{0,64}") for each in patterns]
    return re.compile(
        r"(?!(?-i:NOPASSWD): /)"  # sudoers(5) rules must stay visible
        r"(?!token\s*[=:]\s*\d{1,6}(?![^\s,;)]))"  # so must Corosync's token timeout
        rf"(?<![\w-])((?:{'|'.join(words)})[\"']?\s*[=:]\s*)(?:\"[^\"]*\"|'[^']*'|[\"'].+|[^\s\"',;]+)",
        re.IGNORECASE,
    )
