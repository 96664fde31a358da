"""What the process without rights is told when it is started, as JSON in its command line."""

from __future__ import annotations

import re
from ipaddress import ip_address

import msgspec

_PATH = re.compile(r"(?:/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+")


class Handed(msgspec.Struct, frozen=True):
    """Descriptors that it inherits."""

    channel: int
    """Over which it asks the privileged process."""
    port: int
    certificate: int
    for_nodes: int
    """The certificate by which other nodes know this one; browsers may see another one."""
    memory: int
    """A file without a name. What it remembers of orders from one life to the next is there, and on no disk."""


class Serving(msgspec.Struct, frozen=True):
    """Who it becomes, and how it is reached."""

    uid: int
    gid: int
    node: str
    """What the cluster calls this machine."""
    proxy: str = ""
    """The address that is believed when it says for whom it asks; empty: none."""
    path: str = ""
    """Below which a proxy has the console; empty: it has a name of its own."""
    addresses: dict[str, str] = {}
    """Of nodes whose names do not lead to their consoles."""


def proxy_of(text: str) -> str:
    """An address as it is given. Raises ValueError."""
    return str(ip_address(text))


def path_of(text: str) -> str:
    """A path as it is given. Raises ValueError."""
    if _PATH.fullmatch(text) is None:
        raise ValueError(f"'{text}' is no path: expected one like /ha")
    return text


def peer_of(text: str) -> tuple[str, str]:
    """A node and its address, given as NODE=ADDRESS. Raises ValueError."""
    node, _, address = text.rpartition("=")
    if not node:
        raise ValueError(f"expected NODE=ADDRESS, found '{text}'")
    return node, str(ip_address(address))
