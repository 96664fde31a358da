"""The mark of a drill: what is done to a node on purpose, and what has to be undone (pure functions).

It is the attribute `drill` of that node, acknowledged as a change of the configuration before anything is done. So
whoever is DC has it, and every member knows that what follows is planned. Its id is always the same, so that there is
one drill at a time.
"""

from __future__ import annotations

import re
from typing import Literal, get_args
from urllib.parse import parse_qsl, urlencode

import msgspec

from cib.configuration import attribute_places, node_id, nodes
from cib.document import Document
from cib.requests import Request
from cib.settings import add_remote_node, set_node_attribute
from cib.status import tag
from cib.values.attribute_names import DRILL, DRILL_STANDBY

Kind = Literal["move", "stop", "reset"]
KINDS: tuple[Kind, ...] = get_args(Kind)

ALIVE = "drill-alive"
"""A private attribute of the node where the command runs, which that counts up."""
SILENCE_MS = 20_000
"""A command that has not done so for this long is dead."""
RETURN_MS = 900_000
"""So long a node is waited for."""
START_EVERY_MS = 10_000

_PAIR, _STANDBY = "drill-under-way", "standby"
_SETS = "/cib/configuration/nodes/node/instance_attributes"
_OWN_SET = re.compile(r"drill-(\w+)", re.ASCII)


class DrillMark(msgspec.Struct, frozen=True):
    """One drill."""

    key: str
    """Letters and digits that no other has."""
    kind: Kind
    node: str
    user: str
    origin: str
    """The node where the command runs."""
    began: int
    """Seconds since the epoch."""
    standby: str = "off"
    """What the node's attribute was before, where it had one."""
    by_ssh: bool = False
    """Whether the node's software can be started over ssh."""

    @property
    def text(self) -> str:
        """For the log."""
        return f"drill --{self.kind} {self.node} by {self.user}"


def read(document: Document) -> DrillMark | None:
    """The drill that is under way. People can write attributes, too: what is not whole is none."""
    section = document.section("nodes")
    found = f"node/instance_attributes/nvpair[@id='{_PAIR}']"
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
    """Refused by the CIB while there is another one."""
    values = {name: getattr(mark, name) for name in ("kind", "user", "origin", "began", "standby")}
    value = urlencode(values | {"by_ssh": int(mark.by_ssh)}).replace("&", " ")
    has_entry = any(each.uname == mark.node for each in nodes(document))
    return [
        *([] if has_entry else [add_remote_node(mark.node)]),
        set_node_attribute(node_id(document, mark.node), DRILL, value, _set_id(mark), _PAIR),
    ]


def hold(document: Document, mark: DrillMark) -> list[Request]:
    """Put the node in standby. Refused once the mark is gone, when nobody would take that back."""
    node = node_id(document, mark.node)
    places = attribute_places(document, node, _STANDBY) or ((_set_id(mark), ""),)
    is_there = Request("modify", xpath=_own_set(mark), xml=f"{tag('nvpair', [('id', _PAIR)])}/>".encode())
    return [is_there, *(set_node_attribute(node, _STANDBY, DRILL_STANDBY, *place) for place in places)]


def release(document: Document, mark: DrillMark) -> list[Request]:
    """End the drill's standby; nothing where there is none."""
    requests = []
    for holder, pair in attribute_places(document, node_id(document, mark.node), _STANDBY):
        path = f"{_SETS}/nvpair[@id='{pair}'][@value='{DRILL_STANDBY}']"
        if not document.root.xpath(path):
            continue
        before = f"{tag('nvpair', [('id', pair), ('value', mark.standby)])}/>".encode()
        requests.append(
            Request("delete", xpath=path) if holder == _set_id(mark) else Request("modify", xpath=path, xml=before)
        )
    return requests


def erase(document: Document, mark: DrillMark) -> list[Request]:
    """Leave nothing of it in the configuration."""
    own = _own_set(mark)
    paths = (f"{own}/nvpair[@id='{_PAIR}']", f"{own}[not(*)]")
    return [*release(document, mark), *(Request("delete", xpath=path) for path in paths)]


def _set_id(mark: DrillMark) -> str:
    return f"drill-{mark.key}"


def _own_set(mark: DrillMark) -> str:
    return f"{_SETS}[@id='{_set_id(mark)}']"
