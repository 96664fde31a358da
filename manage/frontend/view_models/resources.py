"""View models for the resource list, with filtering, sorting and pagination."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator

from msgspec import Struct

from cib.values.scalars import format_score
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.actions.move_destinations import promoted_nodes
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.action_buttons import Choice as Button
from manage.frontend.view_models.action_buttons import row_buttons
from manage.frontend.view_models.state_keywords import resource_state
from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.health.findings.service_health_checks import names_of
from manage.state.status.display_words import BUSY, OFF, STATE_WORDS, ShownState, node_names, shown_service, shown_state
from manage.state.status.failures import FailureCount, failure_counts
from manage.state.status.model import ClusterStatus, ResourceView
from manage.state.status.stopped_resources import listed
from pengine.explain.actual_state import combine
from pengine.explain.availability_types import ActualState, Service

_LEVELS = (WRONG, BUSY, RISK, OFF, WELL)
ROWS_MAX = 500
_NODES_MAX = 3
"""The maximum number of node names in a row. Longer lists are shown as a count."""


class Failures(Struct, frozen=True):
    """A resource's fail count and the nodes that have that count."""

    nodes: tuple[str, ...]
    count: str
    """The fail count. INFINITY prevents the resource from running on those nodes."""
    forgotten: int | None
    """When the failures expire in seconds since the epoch, or null if they do not."""


class Row(Struct, frozen=True):
    """The summary of a resource's state."""

    id: str
    full_id: str
    """The ID including the instance number."""
    kind: str
    """The resource type: primitive, group, clone, bundle or replica."""
    agent: str
    state: str
    """The state as a keyword for programs, such as Started or Stopped."""
    level: str
    """The display level: wrong, risk, well, off (stopped on request) or busy (an operation is pending)."""
    where: str
    nodes: tuple[str, ...]
    notes: tuple[str, ...]
    """Additional flags, such as unmanaged or no longer configured."""
    failures: tuple[Failures, ...]
    depth: int
    """The nesting depth, which is 0 for a top-level resource."""
    label: str = ""
    """The state as the console and crm_mon show it, such as `running` or `partial 2/4`."""


class Chosen(Struct, frozen=True):
    """One page of the filtered resource list.

    To fetch the next page, pass the value of `more` as the `after` query parameter. `more` is empty on the last page.
    """

    resources: list[Row]
    total: int
    more: str = ""
    levels: dict[str, int] = {}
    """The number of matches at each level, ignoring the state filter."""


class ResourceFilter(Struct, frozen=True):
    """The query for the resource list. Empty fields match everything. `after` is the last ID of the previous page."""

    text: str = ""
    state: str = ""
    """The display level to match, or `failed` for resources with a fail count."""
    node: str = ""
    tag: str = ""
    after: str = ""
    sort: str = ""
    """The sort key: name, state or node. Empty selects configuration order."""


def filter_resources(snapshot: Snapshot, choice: ResourceFilter) -> Chosen:
    """Return one page of the resources that match a filter. Raises Failure."""
    members = snapshot.listing.tags.get(choice.tag, ())
    alike = [
        row
        for row in _sorted(service_rows(snapshot) if snapshot.is_outline else rows(snapshot.listing), choice.sort)
        if _matches(row, choice) and (not choice.tag or row.id in members)
    ]
    levels = Counter(row.level for row in alike)
    fitting = [row for row in alike if choice.state in ("", row.level) or (choice.state == "failed" and row.failures)]
    place = next((place + 1 for place, row in enumerate(fitting) if row.full_id == choice.after), 0)
    shown = fitting[place : place + ROWS_MAX]
    more = shown[-1].full_id if place + ROWS_MAX < len(fitting) else ""
    return Chosen(shown, len(fitting), more, {level: levels[level] for level in _LEVELS})


def _sorted(found: list[Row], by: str) -> list[Row]:
    """Sort rows, keeping members below their group. Raise Failure for an unknown sort key."""
    keys: dict[str, Callable[[Row], tuple[int, str]]] = {
        "": lambda row: (0, ""),
        "name": lambda row: (0, row.id.lower()),
        "state": lambda row: (_LEVELS.index(row.level), row.label),
        "node": lambda row: (not row.nodes, row.where.lower()),
    }
    if by not in keys:
        raise Failure(exit_codes.USAGE, f"resources cannot be sorted by '{by}': expected name, state or node")
    wholes: list[list[Row]] = []
    for row in found:
        if not row.depth:
            wholes.append([])
        wholes[-1].append(row)
    return [row for whole in sorted(wholes, key=lambda whole: keys[by](whole[0])) for row in whole]


class Listed(Struct, frozen=True):
    """A row of the resource list with its action buttons."""

    row: Row
    choices: list[Button]
    members: list[Row]
    """The members of a collapsed group, which have no rows of their own."""


def collapsed_fence_devices(status: ClusterStatus) -> list[Row]:
    """Return the rows of the healthy fence devices, which a table replaces with one summary row.

    A device that is stopped, has failed or has a note keeps its own row, and so does a single healthy device.
    """
    states = ResourceStates(status)
    devices = (list(_with_members(view, states, 0)) for view in status.resources if view.is_fence_device)
    healthy = [each[0] for each in devices if all(row.level == WELL and not row.notes for row in each)]
    return healthy if len(healthy) > 1 else []


def without_rows(shown: list[Row], omitted: list[Row]) -> list[Row]:
    """Return the rows `shown`, except the top-level rows `omitted` and their members."""
    names = {row.full_id for row in omitted}
    kept = []
    is_omitted = False
    for row in shown:
        is_omitted = is_omitted if row.depth else row.full_id in names
        if not is_omitted:
            kept.append(row)
    return kept


def listed_rows(snapshot: Snapshot, shown: list[Row], *, folds: bool) -> list[Listed]:
    """Add buttons to rows. With `folds`, collapse each healthy or disabled group into one row."""
    views = {view.full_id: view for view in snapshot.listing.resources}
    found: list[Listed] = []
    for place, row in enumerate(shown):
        if row.depth and found and found[-1].members:
            continue
        view = views.get(row.full_id)
        is_group = folds and view is not None and view.kind == "group"
        members = shown[place + 1 : place + 1 + len(view.children)] if is_group and view is not None else []
        is_quiet = row.level in (WELL, OFF) and all(
            (each.level, each.nodes, each.notes) == (row.level, row.nodes, ()) for each in members
        )
        found.append(Listed(row, row_buttons(snapshot, view) if view is not None else [], members if is_quiet else []))
    return found


def _matches(row: Row, choice: ResourceFilter) -> bool:
    if choice.text and choice.text.lower() not in f"{row.id} {row.agent}".lower():
        return False
    return not choice.node or choice.node in row.nodes


def rows(status: ClusterStatus) -> list[Row]:
    """Return a row for each resource. A clone has one row that summarises its instances."""
    states = ResourceStates(status)
    return [row for view in status.resources for row in _with_members(view, states, 0)]


def service_rows(snapshot: Snapshot) -> list[Row]:
    """Return a row for each service. These replace the rows of the resources in the outline of a large cluster."""
    return [service_row(each) for each in snapshot.brief_status.services]


def service_row(service: Service) -> Row:
    """Return the row of a service. Its resources are listed in place of an agent, so that a search finds them."""
    shown = shown_service(service)
    others = [name for name in names_of(service) if name != service.name]
    nodes = service.actual.nodes
    where = f"{len(nodes)} nodes" if len(nodes) > _NODES_MAX else ", ".join(nodes)
    notes = () if service.state == "runs" else tuple(filter(None, (service.text, service.cause)))
    label = f"service with {', '.join(others)}" if others else ""
    state = STATE_WORDS[service.state].keyword
    return Row(
        service.name, service.name, "service", label, state, shown.level, where, nodes, notes, (), 0, shown.label
    )


def unloaded_row(name: str, kind: str, depth: int = 0) -> Row:
    """Return the row of a resource whose state is not in the outline of a large cluster."""
    return Row(name, name, kind, "", "State not loaded", OFF, "", (), (), (), depth, "not loaded")


def failures_by_resource(status: ClusterStatus) -> dict[str, list[FailureCount]]:
    """Return the fail counts by resource ID."""
    counts: dict[str, list[FailureCount]] = {}
    for count in failure_counts(status):
        counts.setdefault(count.resource.partition(":")[0], []).append(count)
    return counts


class ResourceStates:
    """Builds the rows of resources and services from one status, so that all pages agree."""

    def __init__(self, status: ClusterStatus) -> None:
        self.counts = failures_by_resource(status)
        self._tops = {view.id: view for view in status.resources}
        self._services = {each.name: each for each in status.services if len(each.resources) == 1}

    def of_service(self, service: Service) -> ShownState:
        """Return the state of a service."""
        views = (self._tops[name] for name in service.resources if name in self._tops)
        return shown_service(service, has_failed=any(map(self._has_failed, views)))

    def of_resource(self, view: ResourceView) -> ShownState:
        """Return the state of a resource. A resource that forms a service has the state of that service."""
        primitives = view.primitives()
        if primitives and all(each.is_hidden for each in primitives):
            return shown_state(ActualState("unknown"))._replace(level=OFF)
        if view.not_run:
            return shown_state(ActualState("unknown"))
        if self._tops.get(view.id) is view and view.id in self._services:
            return self.of_service(self._services[view.id])
        observed = [each.observed for each in primitives if each.observed is not None]
        actual = combine(observed, is_instance=view.kind not in ("clone", "bundle"))
        return shown_state(actual, has_failed=self._has_failed(view))

    def _has_failed(self, view: ResourceView) -> bool:
        return any(each.id in self.counts for each in view.primitives())

    def row(self, view: ResourceView, depth: int = 0) -> Row:
        """Return the summary row of a resource."""
        nodes, shown = tuple(node.name for node in view.running_on()), self.of_resource(view)
        where = _where(view, nodes) or node_names(shown.nodes)
        # A group's failures appear in the rows of its members.
        names = dict.fromkeys(each.id for each in view.primitives()) if view.kind != "group" else ()
        failures = tuple(_failures(count for name in names for count in self.counts.get(name, ())))
        return Row(
            view.id, view.full_id, view.kind, view.agent, resource_state(view), shown.level, where, nodes,
            tuple(_notes(view)), failures, depth, shown.label,
        )  # fmt: skip


def _with_members(view: ResourceView, states: ResourceStates, depth: int) -> Iterator[Row]:
    yield states.row(view, depth)
    if view.kind == "group":
        for child in view.children:
            yield from _with_members(child, states, depth + 1)


def _failures(counts: Iterable[FailureCount]) -> Iterator[Failures]:
    places: dict[tuple[str, int | None], list[str]] = {}
    for count in counts:
        places.setdefault((format_score(count.count), count.forgotten or None), []).append(count.node)
    for (times, forgotten), nodes in places.items():
        yield Failures(tuple(nodes), times, forgotten)


def _where(view: ResourceView, nodes: tuple[str, ...]) -> str:
    if view.pending_node is not None and not nodes:
        return view.pending_node.name
    promoted = promoted_nodes(view)
    if len(nodes) > _NODES_MAX:
        primary = f", promoted on {listed(promoted)}" if 0 < len(promoted) <= _NODES_MAX else ""
        total = max(len(view.possible_nodes), len(nodes))
        return f"{len(nodes)} of {total} nodes{primary}" if view.children else "many nodes"
    if view.kind not in ("clone", "bundle"):
        is_primary = view.kind == "primitive" and view.role == "Promoted"
        return listed(list(nodes)) + " (promoted)" * is_primary if nodes else ""
    places = {node.name: "" if node.online else " (UNCLEAN)" for node in view.running_on()}
    return ", ".join(f"{name}{' (promoted)' if name in promoted else ''}{mark}" for name, mark in places.items())


def _notes(view: ResourceView) -> Iterator[str]:
    if view.is_hidden:
        yield "hidden from you"
    if view.not_run:
        yield view.not_run
    elif not view.managed:
        yield "in maintenance" if view.maintenance else "unmanaged"
    if view.orphaned:
        yield "no longer configured"
    if view.disabled and view.running_on():
        yield "stop requested"
    if view.lock_node:
        yield f"locked to {view.lock_node}"
    if view.kind == "clone" and not view.disabled:
        there = {node.name for node in view.running_on()}
        missing = sorted({node.name for node in view.possible_nodes} - there)
        if there and len(there) < sum(not each.orphaned for each in view.children) and 0 < len(missing) <= _NODES_MAX:
            yield f"not on {listed(missing)}"
