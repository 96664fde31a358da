"""Reads the configured alert agents, their recipients and their event filters from the CIB.

Source: Pacemaker Explained, "Alerts".
"""

from __future__ import annotations

import msgspec

from cib.document import Document
from cib.tree.nvpairs import values_of
from cib.tree.xml import Element
from cib.values.scalars import interval_ms_or, is_true
from crmd.alerts.events import KINDS, OWN_KINDS, AlertEvent, Kind

TIMEOUT_MS = 30_000
TIMESTAMP_FORMAT = "%H:%M:%S.%06N"
_SELECTIONS: dict[str, Kind] = {
    "select_nodes": "node",
    "select_fencing": "fencing",
    "select_resources": "resource",
    "select_attributes": "attribute",
}
_UNLESS_SELECTED = frozenset(KINDS) - {"attribute", *OWN_KINDS}


class AlertTarget(msgspec.Struct, frozen=True):
    """An alert agent together with one of its recipients."""

    id: str
    path: str
    recipient: str
    """Empty if the alert has no recipient, in which case the agent runs once per event."""
    timeout_ms: int
    timestamp_format: str
    variables: dict[str, str]
    """Instance attributes, which are passed to the agent as environment variables."""
    kinds: frozenset[Kind]
    attributes: frozenset[str]
    """The node attributes whose changes trigger the alert. An empty set selects all attributes."""

    def wants(self, event: AlertEvent) -> bool:
        """Return whether the alert's filters select `event`."""
        named = event.kind != "attribute" or not self.attributes or event.values["attribute_name"] in self.attributes
        return named and event.kind in self.kinds


def alerts(document: Document) -> tuple[AlertTarget, ...]:
    """Return the enabled alert targets in document order."""
    section = document.section("alerts")
    return () if section is None else tuple(each for alert in section.iterchildren("alert") for each in _alerts(alert))


def _alerts(alert: Element) -> list[AlertTarget]:
    if not _is_enabled(alert):
        return []  # A recipient cannot override a disabled alert.
    recipients = list(alert.iterchildren("recipient"))
    if not recipients:
        return [_alert(alert, [alert], "")]
    return [_alert(alert, [each, alert], each.get("value", "")) for each in recipients if _is_enabled(each)]


def _is_enabled(element: Element) -> bool:
    return is_true(values_of([element], "meta_attributes").get("enabled", "true"))


def _alert(alert: Element, sources: list[Element], recipient: str) -> AlertTarget:
    meta = values_of(sources, "meta_attributes")
    selected = [each for select in alert.iterchildren("select") for each in select.iterchildren(*_SELECTIONS)]
    kinds = {_SELECTIONS[str(each.tag)] for each in selected} or set(_UNLESS_SELECTED)
    own = {kind: meta.get(name, "false").lower() for kind, name in OWN_KINDS.items()}
    if "only" in own.values():
        kinds.clear()
    kinds |= {kind for kind, wanted in own.items() if wanted == "only" or is_true(wanted)}
    return AlertTarget(
        id=alert.get("id", ""),
        path=alert.get("path", ""),
        recipient=recipient,
        timeout_ms=interval_ms_or(meta.get("timeout"), TIMEOUT_MS) or TIMEOUT_MS,
        timestamp_format=meta.get("timestamp-format", TIMESTAMP_FORMAT),
        variables=values_of(sources, "instance_attributes"),
        kinds=frozenset(kinds),
        attributes=frozenset(name.get("name", "") for each in selected for name in each.iterchildren("attribute")),
    )
