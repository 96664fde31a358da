"""Detects when remote, guest and bundle nodes join or leave.

These nodes are not part of the cluster membership, so each member reads their state from the CIB's status section.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Literal, NamedTuple

from cib.configuration import voteless_nodes
from cib.document import Document
from cib.patches.patch import Patch
from cib.status import classify
from cib.typed_views.change_events import Change, NodeStateChanged, OperationRecorded
from cib.typed_views.status_view import RemoteStateView, remote_state, remote_states
from crmd.events import CibPatched, CibReplaced, Effect
from lrmd.messages import OcfExit

FENCED = "it was fenced"
_HISTORY = re.compile(r"/lrm_resource\[@id='([^']*)'\]")


class RemoteNodeChange(NamedTuple):
    """An event in which a remote node joined, was lost, was fenced or left cleanly.

    `why` describes the reason for the user and must not be parsed.
    """

    node: str
    what: Literal["came", "lost", "fenced", "left"]
    why: str = ""


class RemoteWatch:
    """Detects the state changes of remote nodes for alerts. It remembers which nodes were last reported as online."""

    def __init__(self) -> None:
        self._names: frozenset[str] | None = None
        """The configured remote nodes, or None before the first CIB has been seen."""
        self._online: dict[str, int] = {}
        """The generation of each online remote node."""

    def changes(self, effects: Iterable[Effect], document: Document) -> Iterator[RemoteNodeChange]:
        """Yield the remote node state changes found in the CIB patches in `effects`, the controller's output for one
        event.

        `document` is the resulting CIB. When the whole CIB is replaced, its node states become the new baseline and are
        not reported as changes.
        """
        if self._names is None:
            self._begin(document)
        for effect in effects:
            if isinstance(effect, CibReplaced):
                self._begin(document)
            elif isinstance(effect, CibPatched):
                if effect.patch.changes_configuration:
                    self._names = frozenset(voteless_nodes(document))
                if (self._names or self._online) and self._is_relevant(effect.patch):
                    for change in classify(effect.patch, document):
                        yield from self._from_change(change, document)

    def _begin(self, document: Document) -> None:
        self._names = frozenset(voteless_nodes(document))
        self._online = {each.name: each.life for each in remote_states(document) if each.in_ccm}

    def _is_relevant(self, patch: Patch) -> bool:
        """Return whether a patch may affect a remote node. Checking only its paths rules out most patches cheaply."""
        for change in patch.changes:
            if change.path.startswith("/cib/status") and "/transient_attributes" not in change.path:
                history = _HISTORY.search(change.path)
                if history is None or history[1] in (self._names or ()):
                    return True
        return False

    def _from_change(self, change: Change, document: Document) -> Iterator[RemoteNodeChange]:
        match change:
            case NodeStateChanged(node, changed, now) if dict(changed).keys() & {"in_ccm", "life"}:
                if (state := remote_state(document, node)) is not None:
                    yield from self._from_node_state(state, is_fenced=dict(now).get("node_fenced", "0") != "0")
            case OperationRecorded(resource=node) if node in (self._names or ()):
                if (state := remote_state(document, node)) is not None and state.in_ccm:
                    yield from self._from_connection_result(change, state)

    def _from_node_state(self, state: RemoteStateView, *, is_fenced: bool) -> Iterator[RemoteNodeChange]:
        name, before = state.name, self._online.pop(state.name, None)
        if not state.in_ccm:
            if before is not None:
                yield RemoteNodeChange(name, "fenced", FENCED) if is_fenced else RemoteNodeChange(name, "left")
            return
        self._online[name] = state.life
        if before not in (None, state.life):
            yield RemoteNodeChange(name, "lost", "it restarted")
        if before != state.life:
            yield RemoteNodeChange(name, "came")

    def _from_connection_result(self, result: OperationRecorded, state: RemoteStateView) -> Iterator[RemoteNodeChange]:
        """Yield the state change of a remote node that is implied by an operation result of its connection resource.

        This detects a lost node early. Its `node_state` in the CIB does not change until it has been fenced.
        """
        name = state.name
        if result.has_failed and result.rc == OcfExit.GENERIC and name in self._online:
            del self._online[name]
            yield RemoteNodeChange(name, "lost", result.exit_reason or "unreachable from all cluster nodes")
        elif result.operation == "start" and result.rc == OcfExit.OK and name not in self._online:
            self._online[name] = state.life
            yield RemoteNodeChange(name, "came")
