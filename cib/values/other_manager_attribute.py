"""The node attribute which records that a node is still run by another cluster manager during a migration.

Its value holds the node's transient attributes, such as `master-db=100 pgsql-status=PRI`. A node writes it before it
leaves, adding its incarnation (`#life=12`). If it only changes to another cluster stack, it adds that too
(`#engine=corosync`).
"""

from __future__ import annotations

from collections.abc import Mapping
from urllib.parse import quote, unquote

OTHER_MANAGER = "runs-other-manager"
LIFE, ENGINE = "#life", "#engine"
_NOTHING = "yes"


def to_text(attributes: Mapping[str, str]) -> str:
    """Encode a node's transient attributes as one string of `name=value` pairs.

    During a migration between cluster managers, the string is stored in the node attribute `runs-other-manager`.
    """
    return " ".join(f"{quote(name, safe='/#')}={quote(value)}" for name, value in attributes.items()) or _NOTHING


def from_text(text: str) -> dict[str, str]:
    """Parse a node's transient attributes from the `name=value` pairs in its `runs-other-manager` attribute.

    That attribute preserves them during a migration between cluster managers.
    """
    pairs = (word.partition("=") for word in text.split())
    return {unquote(name): unquote(value) for name, equals, value in pairs if equals}
