"""The marks by which nodes say beforehand that they go where this cluster does not see them. Pure."""

from __future__ import annotations

from collections.abc import Iterable

from cib.configuration import nodes
from cib.document import Document
from cib.requests import Request
from cib.settings import set_node_attribute
from cib.values.other_manager_mark import ENGINE, LIFE, OTHER_MANAGER, to_text
from heartbeat.messages import Member
from host.adopting.converting import noted_on


def marking(document: Document, going: Iterable[Member], engine: str = "") -> list[Request]:
    """For these lives; `engine`: they go to this one, and not to another manager."""
    lives = {member.name: {LIFE: str(member.generation)} | ({ENGINE: engine} if engine else {}) for member in going}
    return [
        set_node_attribute(node.id, OTHER_MANAGER, to_text(noted_on(document, node.id) | lives[node.uname]))
        for node in nodes(document)
        if node.uname in lives
    ]
