"""Typed access to the node list and the numbers in corosync.conf. Pure. All functions raise BadConf."""

import re
from collections.abc import Mapping

from msgspec import Struct

from heartbeat.config.corosync_conf import BadConf, Section

LINKS_MAX = 8


class ListedNode(Struct, frozen=True):
    """An entry of the list."""

    name: str
    """Its first address where it has none."""
    id: int
    """0 where it has none."""
    addresses: Mapping[int, str]
    """By the number of the link; names are possible."""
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
