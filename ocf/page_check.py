"""Check that a web page has a line that matches a regular expression, as `grep -Ei` would.

Checks, including passwords, can also be read from a file in the format of resource-agents: `test NAME`, then lines for
url, match, user and password, then `end`.
"""

import re
from dataclasses import dataclass
from pathlib import Path

from ipc.text.encodings import decode_text, require_utf8
from ocf.agent import Exit, fail
from ocf.lib.http_client import PageError, fetch, read_url, without_credentials

_CLASSES = {"space": r"\s", "digit": r"\d", "alpha": "a-zA-Z", "alnum": "a-zA-Z0-9", "upper": "A-Z", "lower": "a-z",
            "blank": r" \t", "xdigit": "0-9a-fA-F", "punct": r"!-/:-@\[-`{-~"}  # fmt: skip
_KEYWORDS = ("url", "match", "user", "password", "client", "client_opts")
"""The keywords of a test definition. `client` and `client_opts` are accepted but ignored."""


@dataclass(frozen=True, slots=True)
class Check:
    """A URL to fetch, the regular expression that the page must match, and optional credentials."""

    url: str
    match: str
    user: str = ""

    def run(self, limit_s: float) -> None:
        """Fetch the web page.

        Raise AgentError if the request fails or no line of the page matches the regular expression.
        """
        shown = without_credentials(self.url)
        try:
            page = fetch(self.url, limit_s, self.user)
        except PageError as error:
            fail(Exit.GENERIC, f"{shown}: {error}")
        if not page.good:
            fail(Exit.GENERIC, f"{shown} returned HTTP status {page.status}")
        wanted = expression(self.match)
        if not any(wanted.search(line) for line in page.text.splitlines()):
            fail(Exit.GENERIC, f"{shown} has no line that matches {self.match!r}")


def expression(text: str) -> re.Pattern[str]:
    """Compile a case-insensitive POSIX extended regular expression. Raise AgentError if it is invalid."""
    known = re.sub(r"\[:(\w+):\]", lambda found: _CLASSES.get(found[1], found[0]), text)
    try:
        return re.compile(known, re.IGNORECASE)
    except re.error as error:
        fail(Exit.NOT_CONFIGURED, f"{text!r} is not a valid regular expression: {error}")


def check_url(name: str, text: str) -> None:
    """Raise AgentError if a parameter is neither a URL nor an absolute path."""
    if text and not text.startswith("/"):
        try:
            read_url(text)
        except PageError as error:
            fail(Exit.NOT_CONFIGURED, f"parameter {name}: {error}")


def read_check(path: Path, name: str, server: str) -> Check:
    """Read the definition of an HTTP health check from a file. Raise AgentError or EncodingError on failure.

    `name` selects the check. If it is empty, the first check in the file is used. `server` is the base URL for a check
    that gives only a path.
    """
    try:
        lines = decode_text(path.read_bytes(), str(path)).splitlines()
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
            require_utf8(value, str(path), number)
        elif key and not key.startswith("#"):
            fail(
                Exit.NOT_CONFIGURED,
                f"{path}, line {number}: {key!r} is not a valid keyword (valid keywords: "
                f"{', '.join((*_KEYWORDS, 'end'))})",
            )
    if not found or not found.get("url") or not found.get("match"):
        fail(Exit.NOT_CONFIGURED, f"{path} has no test {name or 'definition'} with both 'url' and 'match'")
    user = f"{found['user']}:{found.get('password', '')}" if found.get("user") else ""
    url = found["url"]
    return Check(server + url if url.startswith("/") else url, found["match"], user)
