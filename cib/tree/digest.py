"""CIB digests: Pacemaker's MD5 digest for patches, and the SHA-256 digest that identifies a configuration version.

Source: Pacemaker's digests version 2 (MD5 over the compact serialisation, with some attributes omitted).
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cib.tree.xml import Element, is_comment, name_of, serialise
from ipc.lazy_import import on_demand

if TYPE_CHECKING:
    import hashlib
else:
    hashlib = on_demand("hashlib")  # It loads OpenSSL, which read-only tools do not need.

FILTERED = ("crm-debug-origin", "cib-last-written", "update-origin", "update-client", "update-user")
"""Attributes that record the author and time of a change. Digests ignore them."""

_FILTERED_SET = frozenset(FILTERED)
_FILTERED_PATTERN = re.compile(b" (?:" + "|".join(FILTERED).encode() + b')="[^"]*"')
_CONTROL = re.compile(rb"&#(\d+);")
VOLATILE = frozenset({*FILTERED, "num_updates", "have-quorum", "dc-uuid", "no-quorum-panic", "execution-date"})
"""Attributes of `cib` that record runtime state or authorship, and are not part of the configuration."""


def filtered_digest(root: Element) -> str:
    """Return the Pacemaker-compatible digest of a whole CIB that is used in patches and CIB pings (32 hex digits)."""
    return hashlib.md5(canonical(root), usedforsecurity=False).hexdigest()


def on_disk_digest(root: Element) -> str:
    """Return the digest of a whole document that Pacemaker keeps beside its file, with all attributes in it."""
    return hashlib.md5(b" " + _with_controls(serialise(root)) + b"\n", usedforsecurity=False).hexdigest()


def configuration_digest(root: Element, content: bytes | None = None) -> str:
    """Return the digest that identifies a configuration version in the history (64 hex digits).

    It covers the non-volatile attributes of `cib`, in any order, and the `configuration` element. Status and authorship
    are excluded. Pass that element's canonical text as `content` if it is already available.
    """
    digest = hashlib.sha256()
    for name in sorted(root.attrib):
        if str(name) not in VOLATILE:
            digest.update(f"{name}={root.get(name)}\n".encode())
    configuration = root.find("configuration") if content is None else None
    if configuration is not None:
        content = canonical(configuration)
    digest.update(content or b"")
    return digest.hexdigest()


def canonical(element: Element, data: bytes = b"") -> bytes:
    """Return an element's canonical text for digests. Pass its serialised form as `data` if it is available."""
    data = data or serialise(element)
    if b"<!--" in data:
        # The regular expression below would also match attribute-like text inside comments.
        return _canonical_by_walk(element)
    return _FILTERED_PATTERN.sub(b"", _with_controls(data))


def _with_controls(data: bytes) -> bytes:
    """Rewrite decimal character references in hexadecimal, as Pacemaker writes them."""
    if b"&#" not in data:
        return data
    return _CONTROL.sub(lambda match: b"&#x%02X;" % int(match.group(1)), data)


def _canonical_by_walk(element: Element) -> bytes:
    parts: list[str] = []
    _write(element, parts)
    return "".join(parts).encode()


def _write(element: Element, parts: list[str]) -> None:
    if is_comment(element):
        parts.append(f"<!--{element.text or ''}-->")
        return
    parts.append(f"<{name_of(element)}")
    for name, value in element.attrib.items():
        if str(name) not in _FILTERED_SET:
            parts.append(f' {name}="{_escape(str(value))}"')
    if len(element) == 0:
        parts.append("/>")
        return
    parts.append(">")
    for child in element:
        _write(child, parts)
    parts.append(f"</{name_of(element)}>")


def _escape(value: str) -> str:
    value = value.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;").replace('"', "&quot;")
    return "".join(f"&#x{ord(character):02X};" if character < " " else character for character in value)
