"""Publishes failover readiness to the scheduler, as the transient node attribute `not-ready`."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from cib.document import Document
from cib.typed_views.transient_node_attributes import transient_values
from cib.values.attribute_names import NOT_READY
from manage.cib_backend import Backend
from manage.nodes.attributes_and_standby import change_attribute
from manage.state.status.failover_readiness import FOUND_ON_NODES, LOCAL_DATA, UNREADY_ACTIVE, ServiceFailover
from manage.state.status.model import ClusterStatus

_OBSTACLES = FOUND_ON_NODES - {LOCAL_DATA}
"""Local data is an obstacle on every other node alike, so it cannot rank them."""


def publish_readiness(backend: Backend, status: ClusterStatus, results: Sequence[ServiceFailover]) -> None:
    """Update the attribute on the online nodes where it has changed. Raises Failure."""
    # The check took seconds. An older CIB would bring back an entry that `mark_ready` has removed since.
    document = Document.from_bytes(backend.read(), "the CIB")
    configured = {each.get("id", "") for each in document.root.iterfind("configuration/resources/*")}
    resources = {each.name: each.resources for each in status.services}
    for node in (each.name for each in status.nodes if each.online and not each.unclean):
        old = _entries(document, node)
        if (new := updated_entries(node, old, results, resources) & configured) != old:
            _write(backend, node, new)


def mark_ready(backend: Backend, node: str, resource: str) -> None:
    """Remove a top-level resource from a node's attribute at once, if it is listed. Raises Failure."""
    if resource in (old := _entries(Document.from_bytes(backend.read(), "the CIB"), node)):
        _write(backend, node, old - {resource})


def updated_entries(
    node: str, old: Collection[str], results: Sequence[ServiceFailover], resources: Mapping[str, Sequence[str]]
) -> set[str]:
    """Return the resources that a node is not ready for. `resources` has each service's top-level resources."""
    entries = set(old)
    for result in results:
        reasons = [each for each in result.reasons if node in each.nodes]
        is_assessed = node in (*result.ready, *result.not_checked, *result.blocked)
        # An active node's entry keeps another node as the reference, even after its outdated files are edited.
        if any(
            each.kind == UNREADY_ACTIVE or (each.effect == "blocks" and each.kind in _OBSTACLES) for each in reasons
        ):
            entries.update(resources[result.service])
        elif node in result.active or (is_assessed and all(each.kind != "inspection" for each in reasons)):
            entries.difference_update(resources[result.service])
    return entries


def _entries(document: Document, node: str) -> set[str]:
    states = (each for each in document.root.iterfind("status/node_state") if each.get("uname") == node)
    values = (transient_values(document, each.get("id", "")).get(NOT_READY, "") for each in states)
    return {name for value in values for name in value.split()}


def _write(backend: Backend, node: str, entries: Collection[str]) -> None:
    change_attribute(backend, node, NOT_READY, " ".join(sorted(entries)) or None, "reboot")
