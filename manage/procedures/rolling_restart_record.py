"""Reads and writes the CIB record of a rolling restart, and its temporary bans.

The record is a permanent attribute of the coordinating node. It excludes a second run and live drills, and shows the
progress on all nodes. Users other than root can write it, so it never determines a command or a node to restart.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from urllib.parse import parse_qsl, urlencode

from msgspec import Struct

from cib.configuration import node_id
from cib.document import Document
from cib.property_requests import set_node_attribute
from cib.requests import Request
from cib.status import tag
from cib.values.attribute_names import ROLLING_RESTART
from crmd.request_origin import one_line
from crmd.running_drill_record import EXCLUSIVE_ID, NODE_SETS
from manage.common.suggested_fix import Remedy, advise

COMMAND = "crm cluster rolling-restart"
BAN_PREFIX = "cli-ban-rolling-"
_OWN_SET = re.compile(r"rolling-(\w+)", re.ASCII)
_LOCATIONS = "/cib/configuration/constraints/rsc_location"


class RollingRecord(Struct, frozen=True):
    """The progress of a rolling restart, as its coordinator last reported it."""

    key: str
    coordinator: str
    node: str
    phase: str
    is_stopped: bool
    has_maintenance: bool = False
    """Whether the run has turned maintenance mode on."""

    @property
    def text(self) -> str:
        """A short description for messages."""
        state = "has stopped" if self.is_stopped else "is in progress"
        return f"a rolling restart {state} at {self.node} (step: {self.phase})"

    @property
    def remedy(self) -> Remedy:
        """The advice on how to get the details."""
        return advise("Show the details", COMMAND, "--status", on=self.coordinator)


def read(document: Document) -> RollingRecord | None:
    """Return the unfinished rolling restart, or None. A damaged record is returned too, so that it can be aborted."""
    for pair in document.root.iterfind(f"configuration/nodes/node/instance_attributes/nvpair[@id='{EXCLUSIVE_ID}']"):
        holder, node, *_ = pair.iterancestors()
        if own := _OWN_SET.fullmatch(holder.get("id", "")):
            values = dict(parse_qsl(pair.get("value", ""), separator=" "))
            target, phase = (one_line(values.get(name, "unknown"), 255) for name in ("node", "phase"))
            is_stopped, has_maintenance = (values.get(name) == "1" for name in ("stopped", "maintenance"))
            return RollingRecord(own[1], node.get("uname", ""), target, phase, is_stopped, has_maintenance)
    return None


def create(document: Document, record: RollingRecord) -> Request:
    """Return the request that adds the record. The CIB rejects it during another rolling restart or a live drill."""
    holder = node_id(document, record.coordinator)
    return set_node_attribute(holder, ROLLING_RESTART, _value(record), f"rolling-{record.key}", EXCLUSIVE_ID)


def update(record: RollingRecord) -> Request:
    """Return the request that updates the record. After an abort, it fails and so cancels its whole transaction."""
    pair = tag("nvpair", [("id", EXCLUSIVE_ID), ("value", _value(record))])
    return Request("modify", xpath=_pair_path(record.key), xml=f"{pair}/>".encode())


def erase(key: str) -> list[Request]:
    """Return the requests that remove the record and the run's empty attribute sets."""
    empty_sets = f"{NODE_SETS}[starts-with(@id, 'rolling-{key}')][not(*)]"
    return [Request("delete", xpath=_pair_path(key)), Request("delete", xpath=empty_sets, multiple=True)]


def standby_set(key: str, number: int) -> str:
    """Return the ID of the attribute set for the standby of the run's node with this number."""
    return f"rolling-{key}-{number}"


def ban_promotion(key: str, resource: str, node: str) -> Request:
    """Return the request that keeps a promotable clone or bundle from being promoted on a node."""
    values = {"id": _ban_id(key, resource), "rsc": resource, "role": "Promoted", "node": node, "score": "-INFINITY"}
    xml = f"<constraints>{tag('rsc_location', list(values.items()))}/></constraints>"
    return Request("modify", section="constraints", xml=xml.encode(), allow_create=True)


def bans(document: Document, key: str) -> dict[str, str]:
    """Return the IDs of the run's bans by resource."""
    found = document.root.iterfind("configuration/constraints/rsc_location")
    return {each.get("rsc", ""): each.get("id", "") for each in found if each.get("id", "").startswith(_ban_id(key))}


def lift_bans(ids: Iterable[str]) -> list[Request]:
    """Return the requests that delete the bans with these IDs."""
    return [Request("delete", xpath=f"{_LOCATIONS}[@id='{each}']") for each in ids]


def _ban_id(key: str, resource: str = "") -> str:
    return f"{BAN_PREFIX}{key}-{resource}"


def _pair_path(key: str) -> str:
    return f"{NODE_SETS}[@id='rolling-{key}']/nvpair[@id='{EXCLUSIVE_ID}']"


def _value(record: RollingRecord) -> str:
    text = urlencode({"node": record.node, "phase": record.phase, "stopped": int(record.is_stopped)}).replace("&", " ")
    return f"{text} maintenance=1" if record.has_maintenance else text
