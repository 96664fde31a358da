"""Recognise and mask secrets by their parameter names or by the surrounding text."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from functools import lru_cache

from ipc.access.placeholders import MARK
from ipc.access.placeholders import MASK as MASK

PATTERNS = (
    "*passw*", "*_pwd", "*passphrase*", "*secret*", "*api_key*", "*apikey*", "*token", "*webhook_url", "community",
)  # fmt: skip
"""The names whose values are masked by default. `community` is the SNMP password."""
SUSPECT_PATTERNS = ("*key*", "*token*", "*credential*")
"""Further names that are often harmless. They are masked only in the audit log and for remote nodes."""
OUTPUT_PATTERNS = (*PATTERNS, "*token*", "*pwd*", "*credential*")
"""The names that are masked in the output of programs. Nobody loads that text again, so doubtful names count too."""
_SETTING = re.compile(r"(?<![\w-])-{0,2}([\w-]{1,64})=[^\s,]")
_WORD = r"""(?:"[^"]{1,256}"|'[^']{1,256}'|[^\s"']+)"""
_NAMELESS = "|".join(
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
"""Matches passwords that `PATTERNS` does not cover: in mount options, URLs and common commands.

It is compiled on first use, because short commands import this module.
"""
SECRET_HINT = "|".join(
    (
        *(each.strip("*") for each in PATTERNS),
        "pass|pwd|key|credential|%|Bearer|://|mysql|mariadb|redis-cli|ipmitool|curl",
    )
)
"""A case-insensitive expression, also valid in JavaScript, that matches within every text that has a secret."""
_URL = re.compile(r"(\w[\w+.-]{0,31}://)(?:([^/?#]*)@)?([^/?#;]*)(.*)", re.DOTALL)
_NAMED = (
    r"(?<![\w-])(?P<dashes>-{0,2})(?P<name>[\w-]{1,64})"
    r"""(?P<sign>\s{0,4}=\s{0,4}?|["']\s{0,4}:\s{0,4}|:\s{1,4}|\s{1,4}(?!-))"""
    r"""(?=[^\s,])(?=(?P<word>[^\s,;&"']{0,256}))"""
)
"""Matches the text that introduces a named value: `name=`, `"name":`, `name: ` or `--name `."""
_QUOTED = r"""\\".*?(?:\\"|\Z)|\\.|"(?:\\.|[^"])*"?|'[^']*'?|`[^`]*`?|\$\([^)]*\)?|\{[^}]*\}?"""
"""Matches quoted text. Without its closing sign, it extends to the end of the value."""
_REST_OF_WORD = r"""(?:[,;]+(?![\w.-]{1,64}=)[^\s"',;]+)*"""
"""Matches the end of a password that contains a comma or a semicolon, up to the next setting."""
_MOUNT_FLAGS = "ro|rw|defaults|hard|soft|a?sync|_netdev|(?:no|rel|nodir)atime|no(?:auto|dev|exec|fail|perm|suid)"
_PARTS_MAX = 32
"""A value with more secrets is masked as a whole, which bounds the time of the search."""


@lru_cache(maxsize=4096)
def is_secret(name: str, patterns: tuple[str, ...] = PATTERNS) -> bool:
    """Return whether a parameter or attribute name denotes a secret, ignoring case."""
    return any(fnmatchcase(name.lower(), pattern.lower()) for pattern in patterns)


def is_masked(name: str, value: str, patterns: tuple[str, ...] = PATTERNS) -> bool:
    """Return whether a parameter's value may be a secret or contain one, as in `user=a,password=b`.

    `patterns` matches the names of secret parameters. With no patterns, nothing is hidden.
    """
    if is_secret(name, patterns):
        return True
    named = (is_secret(found[1], patterns) for found in _SETTING.finditer(value))
    return bool(patterns) and (any(named) or re.search(_NAMELESS, value) is not None)


def shown(name: str, value: str, patterns: tuple[str, ...] = PATTERNS) -> str:
    """Return a named value for display. A secret is masked as a whole, and any other value in its secret parts."""
    if is_secret(name, patterns) and not _is_harmless(name, value, patterns):
        return MASK
    for start, end in reversed(_secret_parts(value, patterns)):
        value = value[:start] + MASK + value[end:]
    return value


def with_secrets_of(original: str, edited: str) -> str | None:
    """Return an edited copy of the displayed value `original`, with the real secrets in place of its masks.

    The text directly before a mask, such as `--token=`, must identify exactly one secret. Otherwise, return None.
    """
    secrets: dict[str, set[str]] = {}
    position = 0
    for start, end in _secret_parts(original, PATTERNS):
        secrets.setdefault(_label(original[position:start]), set()).add(original[start:end])
        position = end
    *pieces, last = edited.split(MASK)
    found = [secrets.get(_label(piece), set()) for piece in pieces]
    if any(len(each) != 1 for each in found):
        return None
    result = "".join(piece + secret for piece, (secret,) in zip(pieces, found, strict=True)) + last
    return result if shown("", result) == edited else None


def _label(text: str) -> str:
    return re.split(r"[\s,;&?]", text.rstrip())[-1]


def _is_harmless(name: str, value: str, patterns: tuple[str, ...]) -> bool:
    """Return whether a value is no secret although its name suggests one, as in `PasswordAuthentication=no`."""
    if value in ("", MARK):
        return True
    if is_secret(name, tuple(each for each in patterns if each not in PATTERNS)):
        return False  # The user asked to mask this name.
    name = name.lower()
    if name.endswith(("file", "path", "dir", "script")) and re.fullmatch(r"/\S*", value):
        return True
    is_switch = value.lower() in ("yes", "no", "true", "false", "on", "off")
    return is_switch and not name.endswith(("passwd", "password", "passphrase", "secret", "token", "key", "community"))


def _secret_parts(value: str, patterns: tuple[str, ...]) -> list[tuple[int, int]]:
    """Return the start and end of each secret within a value, in order and without overlaps.

    Where the end of a secret is uncertain, the part is too long rather than too short. In a value that has a secret,
    doubtful settings such as `--key X` count as secrets too.
    """
    if not patterns:
        return []
    nameless = list(re.finditer(_NAMELESS, value))
    named = [
        found
        for found in re.finditer(_NAMED, value)
        if is_secret(found["name"], (*patterns, *SUSPECT_PATTERNS, "pass", "pwd"))
        and (found["dashes"] or found["sign"].strip())
        and not _is_harmless(found["name"], found["word"] or found.string[found.end()], patterns)
    ]
    if not (nameless or any(found["sign"] == "=" and is_secret(found["name"], patterns) for found in named)):
        return []
    if len(nameless) + len(named) > _PARTS_MAX:
        return [(0, len(value))]
    parts = [(found.end(), _end_of_secret(value, found.start(), found.end())) for found in named]
    for found in nameless:
        start = found.end(found.lastindex or 0)
        end = found.end() if found[0].startswith("://") else _end_of_secret(value, found.start(), start)
        parts.append((start, max(end, found.end())))
    merged: list[tuple[int, int]] = []
    for start, end in sorted(parts):
        if merged and start <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(end, merged[-1][1])
        else:
            merged.append((start, end))
    return merged


def _end_of_secret(value: str, label: int, start: int) -> int:
    """Return the end of the secret that begins at `start`. The text that introduces it begins at `label`."""
    words = re.compile(rf"(?:{_QUOTED}|\S)+", re.DOTALL)
    word = next(found for found in words.finditer(value) if found.end() > start)
    is_in_quotes = word[0][-1] in "\"'" and value.count(word[0][-1], word.start(), start) % 2 == 1
    is_in_quotes = is_in_quotes and word[0].count(word[0][-1]) % 2 == 0 and value[start] != word[0][-1]
    end_of_word = word.end() - 1 if is_in_quotes else word.end()
    if value[label] == "-" or value[start - 1] not in "=%":
        # An argument ends with its shell word. A stray apostrophe before it must not invert its own quotes.
        return max(end_of_word, next(words.finditer(value, start)).end()) if value[start] in "\"'" else end_of_word
    # A setting ends where the next one begins, because its value may contain spaces and separators.
    before = ";" if value[label] == ";" else value[label - 1 : label]
    separators = {",": ",", ";": ";", "&": "&", "?": "&", '"': ",;&", "'": ",;&"}.get(before, r",;&\s")
    following = rf"[{separators}]\s{{0,4}}[\w.-]{{1,64}}=|,(?:{_MOUNT_FLAGS})(?![^\s,])"
    if before not in ('"', "'", ",", ";"):
        following += r"|\s(?:--?\w|/)"
    setting = re.compile(rf"(?:{_QUOTED}|.)(?:(?!{following})(?:{_QUOTED}|,,|.))*", re.DOTALL)
    return next(setting.finditer(value, start, end_of_word if is_in_quotes else len(value))).end()


def masked_text(text: str, patterns: tuple[str, ...] = PATTERNS) -> str:
    """Return the text with secrets masked, such as those in `password=x` and `ftp://user:x@host`."""
    named = _assignments(patterns, _REST_OF_WORD).sub(rf"\g<1>{MASK}", text)
    return re.sub(_NAMELESS, lambda found: f"{found[found.lastindex or 0]}{MASK}", named)


def masked_output(text: str) -> str:
    """Return the output of an agent or a service with secrets masked."""
    return masked_text(text, OUTPUT_PATTERNS)


def masked_url(url: str) -> str | None:
    """Return a webhook's URL with only its scheme and host, because the path is often the credential.

    Return None if the text is not a URL, or has nothing to hide.
    """
    found = _URL.fullmatch(url)
    if found is None or not (found[2] or found[4].strip("/")):
        return None
    # With an unescaped "/" in the password, the apparent host is a part of the credentials.
    return f"{found[1]}{MASK}" if "@" in found[4] and ":" in found[3] else f"{found[1]}{found[3]}/{MASK}"


def masked_urls(text: str) -> str:
    """Return a text in which every URL has only its scheme and host."""
    if "://" not in text:
        return text
    url = r"""\w://(?:(?!\\n)[^\s"<>])*[^\s"<>'),.;:\\]"""
    return re.sub(url, lambda found: masked_url(found[0]) or found[0], text)


def embedded_secrets(text: str, patterns: tuple[str, ...] = PATTERNS) -> list[str]:
    """Return the secrets within a text, without their quotes. Each ends at the first possible separator."""
    matches = (*_assignments(patterns).finditer(text), *re.finditer(_NAMELESS, text))
    return [text[found.end(found.lastindex or 0) : found.end()].strip("\"'") for found in matches]


@lru_cache(maxsize=8)
def _assignments(patterns: tuple[str, ...], rest: str = "") -> re.Pattern[str]:
    # Limit the name length, so that matching long log lines stays fast.
    words = [re.escape(each).replace(r"\*", r"[\w-]{0,64}") for each in patterns]
    return re.compile(
        r"(?!(?-i:NOPASSWD): /)"  # sudoers(5) rules must stay visible
        r"(?!token\s*[=:]\s*\d{1,6}(?![^\s,;)]))"  # so must Corosync's token timeout
        rf"(?<![\w-])((?:{'|'.join(words)})[\"']?\s*[=:]\s*)(?:\"[^\"]*\"|'[^']*'|[\"'].+|[^\s\"',;]+{rest})",
        re.IGNORECASE,
    )
