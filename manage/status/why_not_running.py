"""Explains why a resource is not running, for `crm_resource --why`."""

from __future__ import annotations

from msgspec import Struct

from ipc.status_notices import CLAIM, OTHER, Topic
from manage.common.suggested_fix import Remedy, remedy
from manage.status.model import ClusterStatus, NodeView, ResourceView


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


def reasons(status: ClusterStatus, view: ResourceView, node: str = "") -> list[Hindrance]:
    """Return the conditions that prevent a resource from running, on `node` if given."""
    name = view.id
    found: list[Hindrance] = []
    wanted = view.configured_target_role.lower()
    if wanted == "stopped":
        found.append(Hindrance("remain_stopped", "true", f"'{name}' is configured to remain stopped (target-role)"))
    elif wanted in ("unpromoted", "slave"):
        found.append(Hindrance("promotable", "false", f"'{name}' is configured to remain unpromoted (target-role)"))
    if not view.managed and not view.not_run:  # A notice explains resources that Pacekeeper cannot run.
        found.append(Hindrance("unmanaged", "true", f"'{name}' is unmanaged"))
    if view.lock_node:
        found.append(
            Hindrance("locked-to", view.lock_node, f"'{name}' is locked to {view.lock_node}, which was shut down")
        )
    nodes = [each for each in status.nodes if node in ("", each.name)]
    if node and any(each.health_colour == "red" for each in nodes):
        found.append(Hindrance("unhealthy", "true", f"'{name}' cannot run on {node}, which is unhealthy"))
    found += [reason for each in nodes for reason in _on_node(status, view, each)]
    found += [_other(note) for note in status.advice if _is_about(status.topics.get(note, OTHER), name)]
    return found


def _on_node(status: ClusterStatus, view: ResourceView, node: NodeView) -> list[Hindrance]:
    if not node.online:
        return [_other(f"{node.name} is offline{f': {node.absent}' if node.absent else ''}")]
    found = [_other(f"{node.name} is in standby")] if node.standby else []
    if node.name in view.probe_failures:
        found.append(_other(f"its probe failed on {node.name}: {view.probe_failures[node.name]}"))
    mine = [h for where, histories in status.history if where.name == node.name for h in histories]
    found += [
        _other(
            f"it failed {_times(history.fail_count)} on {node.name}",
            remedy("crm resource cleanup", view.id, text="fix the cause, then run {}"),
        )
        for history in mine
        if history.resource == view.id and 0 < history.threshold <= history.fail_count
    ]
    found += [
        _other(
            f"its {failure.task} on {node.name} returned '{failure.rc_text}'"
            + (f": {failure.reason}" if failure.reason else "")
        )
        for failure in status.failures
        if failure.resource == view.id and failure.node == node.name and failure.task == "start"
    ]
    return found


def _other(cause: str, remedy: Remedy | None = None) -> Hindrance:
    """Create a reason why a resource is not running.

    Use this for reasons that Pacemaker's XML output cannot represent.
    """
    return Hindrance("", "", cause, remedy)


def _times(count: int) -> str:
    return "with a fail count of INFINITY" if count >= 1_000_000 else f"{count} time{'s' if count != 1 else ''}"


def _is_about(topic: Topic, name: str) -> bool:
    return topic.code in ("state", "configuration", "migration-target", CLAIM) and name in topic.subjects
