"""Single elements of the running cluster's CIB, for tools that agents call in monitors: the whole may be large."""

from __future__ import annotations

from cib.tree.xml import Element, descendants, parse_xml
from cib.values.xpath_literal import literal
from crmd.client import Client
from crmd.client_errors import ClientError
from ipc import exit_codes

__all__ = ["elements_at", "literal"]


def elements_at(client: Client, xpath: str, tag: str, *, no_children: bool = False) -> list[Element]:
    """The elements of that name in what an XPath matches, itself or below; none where it matches nothing.

    Raises ClientError.
    """
    try:
        found = parse_xml(client.query(xpath, no_children=no_children))
    except ClientError as error:
        if error.rc != exit_codes.NO_SUCH:
            raise
        return []
    return [element for element in descendants(found) if element.tag == tag]
