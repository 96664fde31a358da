"""The node attribute that says that another cluster manager still runs on a node, and what it knew of the node.

Its value has the node's transient attributes, as agents have noted them: `master-db=100 pgsql-status=PRI`. A node that
is about to go writes it beforehand, with the life in which it does (`#life=12`), and with the engine where it only goes
to another one (`#engine=corosync`).
"""

from __future__ import annotations

from collections.abc import Mapping
from urllib.parse import quote, unquote

OTHER_MANAGER = "runs-other-manager"
LIFE, ENGINE = "#life", "#engine"
_NOTHING = "yes"


def to_text(attributes: Mapping[str, str]) -> str:
    """The mark's value."""
    return " ".join(f"{quote(name, safe='/#')}={quote(value)}" for name, value in attributes.items()) or _NOTHING


def from_text(text: str) -> dict[str, str]:
    """Read a mark's value."""
    pairs = (word.partition("=") for word in text.split())
    return {unquote(name): unquote(value) for name, equals, value in pairs if equals}
