"""Reads and writes the CIB record of a running live drill, which describes the drill and how to undo it.

The mark is the target node's `drill` attribute. It is acknowledged as a configuration change before the drill acts, so
every future DC has it and every member treats the resulting outage as planned. Its ID is fixed, which allows only one
drill at a time.
"""

from __future__ import annotations

import re
from typing import Literal, get_args
from urllib.parse import parse_qsl, urlencode

import msgspec

from cib.configuration import attribute_places, node_id, nodes
from cib.document import Document
from cib.property_requests import add_remote_node, set_node_attribute
from cib.requests import Request
from cib.status import tag
from cib.values.attribute_names import DRILL, DRILL_STANDBY

Kind = Literal["move", "stop", "reset"]
KINDS: tuple[Kind, ...] = get_args(Kind)

ALIVE = "drill-alive"
"""The private attribute that the drill command increments on its node as a keepalive."""
SILENCE_MS = 20_000
"""The drill command is considered dead after this long without a keepalive."""
RETURN_MS = 900_000
"""How long to wait for the drilled node to rejoin."""
START_EVERY_MS = 10_000

EXCLUSIVE_ID = "drill-under-way"
"""The ID of the mark's nvpair. A rolling restart uses the same ID, so that the CIB admits only one of the two."""
_STANDBY = "standby"
NODE_SETS = "/cib/configuration/nodes/node/instance_attributes"
_OWN_SET = re.compile(r"drill-(\w+)", re.ASCII)


class DrillMark(msgspec.Struct, frozen=True):
    """The CIB record of a live drill in progress. A live drill is a failure test on the running cluster."""

    key: str
    """A unique alphanumeric ID."""
    kind: Kind
    node: str
    user: str
    origin: str
    """The node on which the drill command runs."""
    began: int
    """The start time in seconds since the epoch."""
    standby: str = "off"
    """The value of the node's `standby` attribute before the drill."""
    by_ssh: bool = False
    """Whether the node's software can be started over ssh."""

    @property
    def text(self) -> str:
        """A short description of the drill for log messages."""
        return f"drill --{self.kind} {self.node} by {self.user}"


def read(document: Document) -> DrillMark | None:
    """Return the live drill that the CIB records as running, or None.

    A malformed record, for example one edited by hand, is ignored.
    """
    section = document.section("nodes")
    found = f"node/instance_attributes/nvpair[@id='{EXCLUSIVE_ID}']"
    pair = section.find(found) if section is not None else None
    holder = pair.getparent() if pair is not None else None
    node = holder.getparent() if holder is not None else None
    if pair is None or holder is None or node is None or not (own := _OWN_SET.fullmatch(holder.get("id", ""))):
        return None
    values = dict(parse_qsl(pair.get("value", ""), separator=" ")) | {"key": own[1], "node": node.get("uname", "")}
    try:
        return msgspec.convert(values, DrillMark, strict=False)
    except msgspec.ValidationError:
        return None


def write(document: Document, mark: DrillMark) -> list[Request]:
    """Return the requests that record a live drill as running in the CIB.

    The CIB rejects them if another drill is running.
    """
    values = {name: getattr(mark, name) for name in ("kind", "user", "origin", "began", "standby")}
    value = urlencode(values | {"by_ssh": int(mark.by_ssh)}).replace("&", " ")
    return [
        *_add_missing_entry(document, mark.node),
        set_node_attribute(node_id(document, mark.node), DRILL, value, _set_id(mark), EXCLUSIVE_ID),
    ]


def _add_missing_entry(document: Document, node: str) -> list[Request]:
    return [] if any(each.uname == node for each in nodes(document)) else [add_remote_node(node)]


def hold(document: Document, mark: DrillMark) -> list[Request]:
    """Return the CIB requests that put the target node of a live failure drill in standby.

    The requests fail if the drill's record has been removed from the CIB. Without that record, the node would never be
    taken out of standby again.
    """
    is_there = Request("modify", xpath=_own_set(mark), xml=f"{tag('nvpair', [('id', EXCLUSIVE_ID)])}/>".encode())
    return [is_there, *begin_standby(document, mark.node, _set_id(mark))]


def release(document: Document, mark: DrillMark) -> list[Request]:
    """Return the CIB requests that end the standby in which a live failure drill put a node.

    A standby that the drill did not set is left unchanged.
    """
    return end_standby(document, mark.node, _set_id(mark), mark.standby)


def begin_standby(document: Document, node: str, own_set: str) -> list[Request]:
    """Return the requests for a standby that can be told from a user's. A new attribute goes into `own_set`."""
    identity = node_id(document, node)
    places = attribute_places(document, identity, _STANDBY) or ((own_set, ""),)
    return [
        *_add_missing_entry(document, node),
        *(set_node_attribute(identity, _STANDBY, DRILL_STANDBY, *place) for place in places),
    ]


def end_standby(document: Document, node: str, own_set: str, value_before: str) -> list[Request]:
    """Return the requests that undo `begin_standby`, unless a user has changed the attribute since."""
    requests = []
    for holder, pair in attribute_places(document, node_id(document, node), _STANDBY):
        path = f"{NODE_SETS}/nvpair[@id='{pair}'][@value='{DRILL_STANDBY}']"
        if not document.root.xpath(path):
            continue
        before = f"{tag('nvpair', [('id', pair), ('value', value_before)])}/>".encode()
        requests.append(
            Request("delete", xpath=path) if holder == own_set else Request("modify", xpath=path, xml=before)
        )
    return requests


def erase(document: Document, mark: DrillMark) -> list[Request]:
    """Return the requests that remove a live drill's record from the CIB, along with the standby that the drill set."""
    own = _own_set(mark)
    paths = (f"{own}/nvpair[@id='{EXCLUSIVE_ID}']", f"{own}[not(*)]")
    return [*release(document, mark), *(Request("delete", xpath=path) for path in paths)]


def _set_id(mark: DrillMark) -> str:
    return f"drill-{mark.key}"


def _own_set(mark: DrillMark) -> str:
    return f"{NODE_SETS}[@id='{_set_id(mark)}']"
