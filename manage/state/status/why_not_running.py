"""Explains why a resource is not running, for `crm_resource --why`."""

from __future__ import annotations

import time
from collections.abc import Iterator
from functools import cached_property

from msgspec import Struct

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from ipc.status_notices import CLAIM, OTHER
from manage.common.suggested_fix import Remedy, remedy
from manage.state.status.model import ClusterStatus, NodeView, ResourceView
from pengine.local_timezone import process_zone
from pengine.unpack import unpack
lazy from manage.state.simulation.placement_explanation import text_lines
lazy from pengine.explain.first_cause import CauseTracer
lazy from pengine.explain.resource_placement import NothingToExplain
lazy from pengine.scheduler import schedule

_NOTICE_CODES = ("state", "configuration", "migration-target", CLAIM)
"""The kinds of notice that can explain why a resource is not running."""


class Hindrance(Struct, frozen=True):
    """One condition that prevents a resource from running or from being managed."""

    attribute: str
    """The attribute name in the XML output. Empty if Pacemaker's schema has none for this condition."""
    value: str
    cause: str
    remedy: Remedy | None = None

    @property
    def text(self) -> str:
        """A message that explains why the resource cannot run, followed by a suggested fix if one is known."""
        return self.cause if self.remedy is None else f"{self.cause}: {self.remedy}"


class Hindrances:
    """Finds the conditions that prevent resources from running, on `node` if given.

    The histories, failures and notices are indexed once, so that a query reads only those of its own resource.
    """

    def __init__(self, status: ClusterStatus, document: Document, node: str = "") -> None:
        self._document = document
        self._node = node
        self._nodes = [each for each in status.nodes if node in ("", each.name)]
        self._failures: dict[tuple[str, str], list[Hindrance]] = {}
        for resource, where, reason in _recorded_failures(status):
            self._failures.setdefault((resource, where), []).append(reason)
        self._notices: dict[str, list[Hindrance]] = {}
        for note in status.advice:
            topic = status.topics.get(note, OTHER)
            for subject in dict.fromkeys(topic.subjects) if topic.code in _NOTICE_CODES else ():
                self._notices.setdefault(subject, []).append(_other(note))

    def of_resource(self, view: ResourceView) -> list[Hindrance]:
        """Return the conditions that apply to a resource, beginning with its own settings."""
        found = list(_settings(view))
        if self._node and any(each.health_colour == "red" for each in self._nodes):
            found.append(Hindrance("unhealthy", "true", f"'{view.id}' cannot run on {self._node}, which is unhealthy"))
        failures = [each for node in self._nodes if node.online for each in self._failures_on(view, node)]
        notices = self._notices.get(view.id, [])
        missing = next((each for each in view.primitives() if self._is_missing(each)), None)
        has_instance = view.kind in ("clone", "bundle") and any(each.name == self._node for each in view.running_on())
        if missing is None or has_instance:
            return found + failures + notices
        if not (found or failures or notices):
            found = self._scheduler_reasons(missing)
        return [*found, *(each for node in self._nodes for each in _node_states(node)), *failures, *notices]

    def _is_missing(self, primitive: ResourceView) -> bool:
        return not any(self._node in ("", each.name) for each in primitive.nodes)

    def _failures_on(self, view: ResourceView, node: NodeView) -> Iterator[Hindrance]:
        if node.name in view.probe_failures:
            yield _other(f"its probe failed on {node.name}: {view.probe_failures[node.name]}")
        yield from self._failures.get((view.id, node.name), ())

    def _scheduler_reasons(self, primitive: ResourceView) -> list[Hindrance]:
        """Return the first line of `crm explain`, which also covers constraints and dependencies."""
        try:
            return [_other(line) for line in text_lines(self._tracer.explain(primitive.id, self._node or None))[:1]]
        except NothingToExplain:
            return []

    @cached_property
    def _tracer(self) -> CauseTracer:
        state = unpack(self._document, process_zone(), as_run=is_of_pacekeeper(self._document.root))
        return CauseTracer(schedule(state, int(time.time()), complete=True).cluster)


def _node_states(node: NodeView) -> Iterator[Hindrance]:
    if node.unclean:
        yield _other(f"{node.name} is unclean: it has failed and has not been fenced")
    elif not node.online:
        yield _other(f"{node.name} is offline{f': {node.absent}' if node.absent else ''}")
    elif node.standby:
        yield _other(f"{node.name} is in standby")


def _settings(view: ResourceView) -> Iterator[Hindrance]:
    name = view.id
    wanted = view.configured_target_role.lower()
    if wanted == "stopped":
        yield Hindrance("remain_stopped", "true", f"'{name}' is configured to remain stopped (target-role)")
    elif wanted in ("unpromoted", "slave"):
        yield Hindrance("promotable", "false", f"'{name}' is configured to remain unpromoted (target-role)")
    if not view.managed and not view.not_run:  # A notice explains resources that Pacekeeper cannot run.
        yield Hindrance("unmanaged", "true", f"'{name}' is unmanaged")
    if view.lock_node:
        yield Hindrance("locked-to", view.lock_node, f"'{name}' is locked to {view.lock_node}, which was shut down")


def _recorded_failures(status: ClusterStatus) -> Iterator[tuple[str, str, Hindrance]]:
    """Yield (resource, node, reason) for each reached migration threshold, and then for each failed start."""
    for node, histories in status.history:
        for history in histories:
            if 0 < history.threshold <= history.fail_count:
                fix = remedy("crm resource cleanup", history.resource, text="fix the cause, then run {}")
                yield history.resource, node.name, _other(f"it failed {_times(history.fail_count)} on {node.name}", fix)
    for failure in status.failures:
        if failure.task == "start":
            result = f"its start on {failure.node} returned '{failure.rc_text}'"
            yield failure.resource, failure.node, _other(f"{result}: {failure.reason}" if failure.reason else result)


def _other(cause: str, remedy: Remedy | None = None) -> Hindrance:
    """Create a reason why a resource is not running.

    Use this for reasons that Pacemaker's XML output cannot represent.
    """
    return Hindrance("", "", cause, remedy)


def _times(count: int) -> str:
    return "with a fail count of INFINITY" if count >= 1_000_000 else f"{count} time{'s' if count != 1 else ''}"
