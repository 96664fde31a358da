"""Parses the file in which root lists other clusters for the console to display."""

from __future__ import annotations

from pathlib import Path
from urllib.parse import urlsplit

from msgspec import Struct

from ipc.tool_error import Failure
from manage.common.text_files import text_of

FILE = "clusters"
CLUSTERS_MAX, ADDRESSES_MAX = 100, 8
_EXPECTED = "expected NAME https://HOST:PORT[,…] TOKEN [CA-FILE]"


class OtherCluster(Struct, frozen=True):
    """The connection settings for another cluster."""

    name: str
    addresses: tuple[str, ...]
    """The console URLs of some of the cluster's nodes."""
    token: str
    authority: str
    """The cluster's CA certificate as PEM. If it is empty, the system trust store is used."""


def other_clusters(file: Path) -> list[OtherCluster]:
    """Read the connection settings of other clusters from `file`. Return an empty list if the file is missing.

    Raise ValueError for an invalid line. The message gives the file and line number, but never reveals an API token.
    """
    try:
        lines = text_of(file.read_bytes(), str(file)).splitlines()
    except FileNotFoundError:
        return []
    except Failure as error:
        raise ValueError(error.text) from None
    except OSError as error:
        raise ValueError(f"cannot read {file}: {error.strerror}") from None
    given = [(number, line.split()) for number, line in enumerate(lines, 1) if line.strip()[:1] not in ("", "#")]
    if len(given) > CLUSTERS_MAX:
        raise ValueError(f"{file}: expected at most {CLUSTERS_MAX} clusters, found {len(given)}")
    return [_cluster(f"{file}:{number}", words, file.parent) for number, words in given]


def _cluster(place: str, words: list[str], directory: Path) -> OtherCluster:
    if len(words) not in (3, 4):
        raise ValueError(f"{place}: {_EXPECTED}, found {len(words)} fields")
    addresses = tuple(each.rstrip("/") for each in words[1].split(","))
    if len(addresses) > ADDRESSES_MAX or not all(map(_is_address, addresses)):
        raise ValueError(f"{place}: the second field must contain 1 to {ADDRESSES_MAX} URLs: {_EXPECTED}")
    if not (words[2].isascii() and words[2].isprintable()):
        raise ValueError(f"{place}: the third field is not a valid token: {_EXPECTED}")
    if not words[-1].isprintable():
        raise ValueError(f"{place}: the fourth field is not a valid file name: {_EXPECTED}")
    try:
        authority = (directory / words[3]).read_text(errors="replace") if words[3:] else ""
    except OSError as error:
        raise ValueError(f"{place}: cannot read the CA file: {error.strerror}") from None
    if words[3:] and ("BEGIN CERTIFICATE" not in authority or "PRIVATE KEY" in authority):
        raise ValueError(f"{place}: {words[3]}: expected a PEM certificate without a private key")
    return OtherCluster(words[0], addresses, words[2], authority)


def _is_address(text: str) -> bool:
    try:
        parts = urlsplit(text)
        return parts.scheme == "https" and bool(parts.hostname) and parts.port != 0 and "@" not in parts.netloc
    except ValueError:
        return False
