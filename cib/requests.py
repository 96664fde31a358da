"""The request types with which tools and nodes read or change the CIB."""

from __future__ import annotations

from typing import Literal

import msgspec

OperationName = Literal["query", "create", "modify", "replace", "delete", "patch", "bump", "upgrade", "erase"]


class Request(msgspec.Struct, frozen=True, tag=True):
    """One CIB operation on a section or on the matches of an XPath expression.

    Source: Pacemaker's CIB operations. The fields correspond to the options of `cibadmin`.
    """

    op: OperationName
    section: str = ""
    """A section name, such as status or resources. Empty for the whole document."""
    xpath: str = ""
    """An XPath 1.0 expression over the whole document. It takes precedence over `section`."""
    xml: bytes = b""
    """The input: one element (for patch: a `diff` of format 2)."""
    allow_create: bool = False
    """For modify: create the element if it does not exist."""
    multiple: bool = False
    """For modify and delete by XPath: affect all matches instead of the first."""
    score_update: bool = False
    """For modify: treat the values `name++` and `name+=N` as increments of the attribute `name`."""
    no_children: bool = False
    """For query: return elements without their children."""
    node_path: bool = False
    """For query by XPath: return the paths of the matches instead of the elements."""


class Write(msgspec.Struct, frozen=True):
    """Requests that are applied as one transaction. `force` allows the write without quorum."""

    requests: tuple[Request, ...]
    force: bool = False
