"""The startup settings of the web process, passed as JSON on its command line."""

from __future__ import annotations

import re
from ipaddress import ip_address

import msgspec

_PATH = re.compile(r"(?:/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+")


class InheritedDescriptors(msgspec.Struct, frozen=True):
    """The file descriptors that the web process inherits."""

    channel: int
    """The socket for requests to the privileged process."""
    port: int
    certificates: int
    """The socket on which two PEM files arrive, at startup and after each change: for browsers and for other nodes."""
    memory: int
    """An anonymous in-memory file that preserves jobs across restarts of the web process."""


class WebSettings(msgspec.Struct, frozen=True):
    """The account and network settings of the web process."""

    uid: int
    gid: int
    node: str
    """This node's name in the cluster."""
    proxy: str = ""
    """The address of the trusted reverse proxy, if any."""
    path: str = ""
    """The URL prefix under which the proxy serves the console, if any."""
    addresses: dict[str, str] = {}
    """The console addresses of nodes whose names do not resolve."""


def proxy_of(text: str) -> str:
    """Parse the reverse proxy's IP address, given with the `--behind` option. Raises ValueError."""
    return str(ip_address(text))


def path_of(text: str) -> str:
    """Validate the console's URL path prefix, given with the `--at` option. Raises ValueError."""
    if _PATH.fullmatch(text) is None:
        raise ValueError(f"'{text}' is not a valid URL path: expected one like /ha")
    return text


def peer_of(text: str) -> tuple[str, str]:
    """Parse the NODE=ADDRESS argument of `--peer`. Raises ValueError."""
    node, _, address = text.rpartition("=")
    if not node:
        raise ValueError(f"expected NODE=ADDRESS, found '{text}'")
    return node, str(ip_address(address))
