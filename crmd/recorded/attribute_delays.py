"""Stores the dampening delays that `attrd_updater --update-delay` sets.

A delay applies to an attribute on all nodes, and is kept in the status section so that it outlives any one node. A
remote node must not delay other nodes' values, so its delays are stored as its own transient attributes.
"""

from __future__ import annotations

from cib.requests import Request
from cib.status import tag
from cib.values.attribute_names import DELAY, UTILIZATION
from cib.values.scalars import leading_integer
from crmd.recorded.cib_view import CibView

_TAG = "attribute_delay"
DELAY_MAX_MS = 2**31 - 1


def set_delay(name: str, milliseconds: str) -> Request:
    """Return the request that stores an attribute's delay for all nodes."""
    entry = tag(_TAG, [("id", f"delay-{name.encode().hex()}"), ("attribute", name), ("milliseconds", milliseconds)])
    return Request("modify", section="status", xml=f"<status>{entry}/></status>".encode(), allow_create=True)


def stored_delay_ms(cib: CibView, node: str, name: str) -> int | None:
    """Return the delay that was stored for a node's attribute, or None if there is none."""
    name = name.removeprefix(UTILIZATION)
    shared = (each for each in cib.document.root.iterfind(f"status/{_TAG}") if each.get("attribute") == name)
    text = cib.transient(node).get(DELAY + name) or next((each.get("milliseconds") for each in shared), None)
    delay = leading_integer(text)
    return None if delay is None else max(0, min(delay, DELAY_MAX_MS))
