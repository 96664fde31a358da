"""Typed access to the node list and the numbers in corosync.conf. Pure. All functions raise BadConf."""

import re
from collections.abc import Mapping

from msgspec import Struct

from heartbeat.config.corosync_conf import BadConf, Section

LINKS_MAX = 8
ID_MAX = 65535
"""The highest node ID that knet supports."""


class ListedNode(Struct, frozen=True):
    """A node in the nodelist section of corosync.conf."""

    name: str
    """The node's name, or its first address if no name is set."""
    id: int
    """The node ID, or 0 if it is not set."""
    addresses: Mapping[int, str]
    """The node's addresses or host names, by link number."""
    votes: int = 1


def listed(root: Section) -> list[ListedNode]:
    """Return the nodes in the order of the file."""
    found = []
    for section in root.below("nodelist.node"):
        addresses = {link: address for link in range(LINKS_MAX) if (address := section.get(f"ring{link}_addr"))}
        name = section.get("name") or next(iter(addresses.values()), "")
        found.append(ListedNode(name, number(section, "nodeid", 0), addresses, number(section, "quorum_votes", 1)))
    return found


def number(section: Section, path: str, default: int) -> int:
    """Return a numeric value, or `default` if it is not set."""
    word = section.get(path)
    if not word:
        return default
    if not re.fullmatch(r"[0-9]{1,19}", word):
        raise BadConf(f"{path} '{word[:40]}': expected a whole number", section.line)
    return int(word)
