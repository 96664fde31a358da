"""Whether a page has what it should: an expression that one of its lines matches, as with `grep -Ei`.

Several such checks, with passwords, can stand in a file, in the format of resource-agents: `test NAME`, then lines with
url, match, user and password, then `end`.
"""

import re
from dataclasses import dataclass
from pathlib import Path

from ocf.agent import Exit, fail
from ocf.http_page import PageError, fetch, read_url

_CLASSES = {"space": r"\s", "digit": r"\d", "alpha": "a-zA-Z", "alnum": "a-zA-Z0-9", "upper": "A-Z", "lower": "a-z",
            "blank": r" \t", "xdigit": "0-9a-fA-F", "punct": r"!-/:-@\[-`{-~"}  # fmt: skip
_KEYWORDS = ("url", "match", "user", "password", "client", "client_opts")
"""The last two name another program; here they have no effect."""


@dataclass(frozen=True, slots=True)
class Check:
    """One page."""

    url: str
    match: str
    user: str = ""

    def run(self, limit_s: float) -> None:
        """Raises AgentError when the page is not there, or not as it should be."""
        try:
            page = fetch(self.url, limit_s, self.user)
        except PageError as error:
            fail(Exit.GENERIC, f"{self.url}: {error}")
        if not page.good:
            fail(Exit.GENERIC, f"{self.url} answers with status {page.status}")
        wanted = expression(self.match)
        if not any(wanted.search(line) for line in page.text.splitlines()):
            fail(Exit.GENERIC, f"{self.url} has no line that matches {self.match!r}")


def expression(text: str) -> re.Pattern[str]:
    """An extended expression, whatever the case of the letters. Raises AgentError."""
    known = re.sub(r"\[:(\w+):\]", lambda found: _CLASSES.get(found[1], found[0]), text)
    try:
        return re.compile(known, re.IGNORECASE)
    except re.error as error:
        fail(Exit.NOT_CONFIGURED, f"{text!r} is no regular expression: {error}")


def check_url(name: str, text: str) -> None:
    """Raises AgentError where a parameter is neither a URL nor a path."""
    if text and not text.startswith("/"):
        try:
            read_url(text)
        except PageError as error:
            fail(Exit.NOT_CONFIGURED, f"parameter {name}: {error}")


def read_check(path: Path, name: str, server: str) -> Check:
    """The check of this name in a file, the first one without a name. Raises AgentError.

    `server`: what is put before a URL that is only a path.
    """
    try:
        lines = path.read_text(encoding="utf-8").splitlines()
    except OSError as error:
        fail(Exit.NOT_INSTALLED, f"{path}: {error.strerror}")
    found: dict[str, str] | None = None
    for number, line in enumerate(lines, 1):
        key, _, value = line.strip().partition(" ")
        if found is None:
            if key == "test" and name in ("", value.strip()):
                found = {}
        elif key == "end":
            break
        elif key in _KEYWORDS:
            found[key] = value.strip()
        elif key and not key.startswith("#"):
            fail(Exit.NOT_CONFIGURED, f"{path}, line {number}: {key!r} is none of {', '.join(_KEYWORDS)}, end")
    if not found or not found.get("url") or not found.get("match"):
        fail(Exit.NOT_CONFIGURED, f"{path} has no test {name or 'at all'} with url and match")
    user = f"{found['user']}:{found.get('password', '')}" if found.get("user") else ""
    url = found["url"]
    return Check(server + url if url.startswith("/") else url, found["match"], user)
