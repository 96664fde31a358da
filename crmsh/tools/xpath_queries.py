"""Fetch individual elements of the live CIB, so that tools called by agents need not load the whole document."""

from __future__ import annotations

from cib.tree.xml import Element, descendants, parse_xml
from cib.values.xpath_literal import literal
from crmd.client import Client
from crmd.client_errors import ClientError
from ipc import exit_codes
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.cleanup_targets import known_node

__all__ = ["elements_at", "literal", "named_node"]


def elements_at(client: Client, xpath: str, tag: str, *, no_children: bool = False) -> list[Element]:
    """Run an XPath query on the CIB, and return all elements named `tag` among the matches and their descendants.

    The result is empty if nothing matches. Raise ClientError if the query fails.
    """
    try:
        found = parse_xml(client.query(xpath, no_children=no_children))
    except ClientError as error:
        if error.rc != exit_codes.NO_SUCH:
            raise
        return []
    return [element for element in descendants(found) if element.tag == tag]


def named_node(client: Client, name: str) -> str:
    """Resolve a node id or a case-insensitive name to the node's name. Raise ActionError or ClientError on failure."""
    path = f"/cib/status/node_state[@uname={literal(name)} or @id={literal(name)}]"
    names = [each.get("uname", "") for each in elements_at(client, path, "node_state", no_children=True)]
    if name in names or name == client.state().node:
        return name
    if names and names[0]:
        return names[0]
    return known_node(WorkingCopy.from_bytes(client.query()), name)
