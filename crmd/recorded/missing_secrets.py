"""Finds and changes the history entries of operations that did not run because a secret was missing."""

from __future__ import annotations

from typing import NamedTuple

from cib.document import Document
from cib.requests import Request
from cib.status import delete_history_entry
from cib.tree.xml import Element, finder
from cib.typed_views.status_view import HistoryEntryView
from cib.values.attribute_names import base_name
from lrmd.messages import OcfExit, OperationStatus

_ENTRIES = "status/node_state/lrm/lrm_resources/lrm_resource/lrm_rsc_op"
_FAILED = finder(f"{_ENTRIES}[@op-status='{OperationStatus.NO_SECRETS:d}']")
_FAILED_PROBES = finder(
    f"{_ENTRIES}[@operation='monitor'][@interval='0'][@op-status='0'][@rc-code > 0][@rc-code < {OcfExit.NOT_RUNNING:d}]"
)
_SKIPPED = ("monitor", 0, OperationStatus.NO_SECRETS, OcfExit.NOT_CONFIGURED)


class SecretFailure(NamedTuple):
    """An operation that lacked a secret."""

    node: str
    resource: str
    operation: str


def secret_failures(document: Document) -> dict[SecretFailure, set[str]]:
    """Return the recorded operations that lacked a secret, each with the transition keys that identify its attempts."""
    failures: dict[SecretFailure, set[str]] = {}
    for entry in _FAILED(document.root):
        failures.setdefault(_place(entry), set()).add(entry.get("transition-key", ""))
    return failures


def failed_probes(document: Document, node: str) -> set[str]:
    """Return the primitives whose agent failed a probe on a node, which an outdated secret can cause."""
    probes = (each for each in map(_place, _FAILED_PROBES(document.root)) if each.node == node)
    return {base_name(each.resource) for each in probes}


def _place(entry: Element) -> SecretFailure:
    resource, node = entry.iterancestors("lrm_resource", "node_state")
    return SecretFailure(node.get("uname", ""), resource.get("id", ""), entry.get("operation", ""))


def fail_skipped_probe(node_id: str, history: tuple[HistoryEntryView, ...]) -> list[Request]:
    """Return the requests that make the scheduler stop a resource whose last result is a probe without its secret.

    The scheduler plans no action for the executor's exit code. With a generic error, the probe is an ordinary failure.
    """
    newest = max((each.call_id for each in history if not each.interval_ms), default=0)
    return [
        Request(
            "modify",
            xpath=delete_history_entry(node_id, each.resource, each.entry).xpath,
            xml=f'<lrm_rsc_op id="{each.entry}" rc-code="{OcfExit.GENERIC:d}"/>'.encode(),
        )
        for each in history
        if each.call_id == newest and (each.operation, each.interval_ms, each.status, each.rc) == _SKIPPED
    ]
