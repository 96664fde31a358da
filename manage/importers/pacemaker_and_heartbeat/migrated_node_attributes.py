"""Builds the node attributes that announce a node's move to another cluster manager or cluster stack."""

from __future__ import annotations

from collections.abc import Iterable

from cib.configuration import nodes
from cib.document import Document
from cib.property_requests import set_node_attribute
from cib.requests import Request
from cib.values.other_manager_attribute import ENGINE, LIFE, OTHER_MANAGER, to_text
from heartbeat.messages import Member
from manage.importers.pacemaker_and_heartbeat.config_conversion import transferable_attributes


def marking_requests(document: Document, going: Iterable[Member], engine: str = "") -> list[Request]:
    """Return the CIB requests that mark the nodes in `going` as about to change their cluster software.

    For a switch between the native stack and Corosync, `engine` names the new stack. For a switch to another cluster
    manager, such as Pacemaker, `engine` is empty.
    """
    incarnations = {
        member.name: {LIFE: str(member.generation)} | ({ENGINE: engine} if engine else {}) for member in going
    }
    return [
        set_node_attribute(
            node.id, OTHER_MANAGER, to_text(transferable_attributes(document, node.id) | incarnations[node.uname])
        )
        for node in nodes(document)
        if node.uname in incarnations
    ]
