"""The text output of `crm_simulate`, in Pacemaker's layout."""

from __future__ import annotations

from ipc.text.control_characters import escape_controls
from manage.state.simulation.attributes_and_failures import Details
from manage.state.simulation.injected_events import (
    OFFLINE,
    ONLINE,
    STANDBY,
    Injections,
    Modification,
    NodeModified,
    ResultInjected,
    TicketModified,
)
from manage.state.simulation.transition_summary import TransitionSummary, summary_lines
from manage.state.status.display_options import ShowOptions
from manage.state.status.model import ClusterStatus
from manage.state.status.node_text import node_blocks
from manage.state.status.resource_text import resource_blocks
from manage.state.status.text_layout import item_lines
from pengine.scheduler import score_text
from pengine.simulation.events import (
    AttributeWritten,
    ClusterActionDone,
    Event,
    NodeFenced,
    PseudoActionDone,
    ResourceActionDone,
    ResultOverridden,
)
from pengine.working_set.cluster_model import Cluster
from pengine.working_set.score_snapshots import lines_of
from pengine.working_set.simulation_output import CapacityUse, FreeCapacity, Notice

_BULLET = "  * "


class TextWriter:
    """Builds the text output of `crm_simulate` section by section. `quiet` omits headings, status and actions."""

    def __init__(self, *, quiet: bool) -> None:
        self._quiet = quiet
        self._lines: list[str] = []

    def text(self) -> str:
        """Return the output collected so far."""
        return "".join(f"{escape_controls(line)}\n" for line in self._lines)

    def clock(self, line: str) -> None:
        """Add the line that states the simulated time, if there is one."""
        if line and not self._quiet:
            self._lines.append(line)

    def current_status(self, status: ClusterStatus, details: Details | None) -> None:
        """Add the cluster status before the transition."""
        if self._quiet:
            return
        self._lines += _banner(status)
        self._status("Current cluster status:", status, details, pending=True)

    def revised_status(self, status: ClusterStatus, details: Details | None) -> None:
        """Add the cluster status after the transition."""
        if not self._quiet:
            self._begin("Revised Cluster Status:")
            self._status("", status, details, pending=False)

    def modifications(self, injections: Injections, done: list[Modification]) -> None:
        """Add the list of injected events."""
        if self._quiet:
            return
        self._begin("Performing Requested Modifications:")
        if injections.quorum:
            self._lines.append(f"{_BULLET}Setting quorum: {injections.quorum}")
        if injections.watchdog:
            self._lines.append(f"{_BULLET}Setting watchdog: {injections.watchdog}")
        self._lines += [_BULLET + _modification(item) for item in done]

    def scores(self, cluster: Cluster, *, scores: bool, utilization: bool) -> None:
        """Add allocation scores and utilization, interleaved with the scheduler's notices."""
        titles = [title for title, shown in (("Assignment Scores", scores), ("Utilization", utilization)) if shown]
        if not self._quiet:
            self._begin(" and ".join(titles) + (" Information:" if utilization else ":"))
        bullet = "" if self._quiet else _BULLET
        position = 0
        for before, entry in [*cluster.printed_texts, (len(cluster.score_rows), None)]:
            if scores:
                lines = lines_of(cluster.score_rows[position:before], cluster.nodes)
                self._lines += [bullet + score_text(*line) for line in lines]
            position = before
            if isinstance(entry, Notice):
                if not self._quiet:
                    self._lines.append(entry.text)
            elif entry is not None and utilization:
                self._lines.append(bullet + _amounts_text(entry))

    def summary(self, summary: TransitionSummary) -> None:
        """Add the transition summary."""
        if not self._quiet:
            self._begin("Transition Summary:")
            self._lines += summary_lines(summary)

    def explanation(self, lines: list[str]) -> None:
        """Add the explanation of a resource's placement."""
        if not self._quiet:
            self._begin("Explanation:")
        self._lines += lines

    def transition(self, events: list[Event]) -> None:
        """Add the actions of the simulated transition."""
        if not self._quiet:
            self._begin("Executing Cluster Transition:")
            self._lines += event_lines(events)

    def timings(self, timings: list[tuple[str, float]]) -> None:
        """Add the scheduler's run time for each profiled file."""
        if not self._quiet:
            self._begin("Timings:")
        bullet = "" if self._quiet else _BULLET
        self._lines += [f"{bullet}Testing {name} ... {seconds:.2f} secs" for name, seconds in timings]

    def _begin(self, title: str) -> None:
        if self._lines:
            self._lines.append("")
        self._lines.append(title)

    def _status(self, title: str, status: ClusterStatus, details: Details | None, *, pending: bool) -> None:
        if title:
            self._lines.append(title)
        self._lines += status_lines(status, pending=pending)
        if details is not None:
            self._lines += details.lines()


def status_lines(status: ClusterStatus, *, pending: bool) -> list[str]:
    """Return the node and resource lists in the format of `crm_mon`."""
    options = ShowOptions(inactive=True, pending=pending)
    blocks = [*(node_blocks(status, options) if status.nodes else ()), *resource_blocks(status, options)]
    return "\n".join(f"  * {block.title}:\n{item_lines(block.items, 2)}" for block in blocks).splitlines()


def event_lines(events: list[Event]) -> list[str]:
    """Return a line for each step of a simulated transition."""
    lines = []
    for event in events:
        if isinstance(event, ResultOverridden):
            lines.append(f"Pretending action {event.action_id} failed with rc={event.rc}")
        else:
            lines.append(_BULLET + _event_text(event))
    return lines


def _event_text(
    event: PseudoActionDone | ResourceActionDone | ClusterActionDone | NodeFenced | AttributeWritten,
) -> str:
    if isinstance(event, PseudoActionDone):
        return f"Pseudo action:   {event.task_key}" + (f" on {event.node}" if event.node is not None else "")
    if isinstance(event, ResourceActionDone):
        interval = f"={event.interval_ms}" if event.interval_ms else ""
        return f"Resource action: {event.resource:<15} {event.task}{interval} on {event.node}"
    if isinstance(event, ClusterActionDone):
        subject = f" for {event.resource}" if event.resource is not None else ""
        return f"Cluster action:  {event.task}{subject} on {event.node}"
    if isinstance(event, NodeFenced):
        return f"Fencing {event.node} ({event.operation})"
    return f"Injecting attribute {event.name}={event.value} into /node_state '{event.node_id}'"


def _modification(item: Modification) -> str:
    if isinstance(item, AttributeWritten):
        return _event_text(item)
    if isinstance(item, ResultInjected):
        return f"Injecting {item.spec} into the configuration"
    if isinstance(item, TicketModified):
        return (
            f"Making ticket {item.ticket} standby" if item.action == STANDBY else f"{item.action} ticket {item.ticket}"
        )
    assert isinstance(item, NodeModified)
    texts = {ONLINE: f"Bringing node {item.node} online", OFFLINE: f"Taking node {item.node} offline"}
    return texts.get(item.action, f"Failing node {item.node}")


def _amounts_text(entry: FreeCapacity | CapacityUse) -> str:
    amounts = "".join(f" {name}={value}" for name, value in sorted(entry.amounts.items()))
    if isinstance(entry, FreeCapacity):
        return f"{entry.comment}: {entry.node} capacity:{amounts}"
    return f"pcmk__assign_resource: {entry.resource} utilization on {entry.node}:{amounts}"


def _banner(status: ClusterStatus) -> list[str]:
    lines: list[str] = []
    if status.summary.maintenance_mode:
        lines += [
            "",
            "              *** Resource management is DISABLED ***",
            "  The cluster will not attempt to start, stop or recover services",
        ]
    total, disabled, blocked = status.summary.resources, status.summary.disabled, status.summary.blocked
    if disabled or blocked:
        if lines:
            lines.append("")
        lines.append(
            f"{disabled} of {total} resource instances DISABLED and {blocked} BLOCKED "
            "from further action due to failure"
        )
    if lines:
        lines.append("")
    return lines
