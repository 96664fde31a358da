"""Finds the resources that should be running but are not, and groups them by cause."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from msgspec import Struct
from msgspec.structs import replace

from cib.values.attribute_names import base_name
from ipc.status_notices import claim_notices
from ipc.text.formatting import abbreviated, join_words
from manage.common.suggested_fix import Remedy, advise
from manage.state.simulation.inactive_resources import PLANNED, InactiveReason
from manage.state.simulation.placement_explanation import describe_first_cause
from manage.state.status.model import ClusterStatus, FailureView, ResourceView
from manage.state.status.resource_location import primitive_names
from pengine.explain.explanation_types import FAILURE_KINDS

_SHOWN_MAX = 5


class StoppedResources(Struct, frozen=True):
    """A set of resources that cannot run because of the same root cause.

    The first resource in `names` is affected by the cause directly.
    """

    names: tuple[str, ...]
    text: str
    remedy: Remedy | None
    kind: str = ""
    """The kind of the reason (see `pengine.explain.explanation_types.Reason`), or PLANNED."""
    last: int = 0
    """The time of the last failure in seconds since the epoch, or 0 if the cause is not a failure."""
    summary: str = ""
    cause: str = ""
    """The reason. `text` combines `summary` and `cause`."""
    needed: str = ""
    """The resource that all of `names` depend on, if it is not among them."""

    @property
    def for_quorum(self) -> bool:
        """Whether the cause is the loss of quorum."""
        return self.kind in ("no-quorum", "quorum-freeze")


def names_to_explain(status: ClusterStatus) -> list[str]:
    """Return the IDs of the resources that are blocked, or are stopped although they should be running."""
    return list(dict.fromkeys(name for resource in status.resources for name, _ in _stopped_or_blocked(resource)))


def stopped_by_cause(status: ClusterStatus, why: Mapping[str, InactiveReason]) -> list[StoppedResources]:
    """Group the stopped and blocked resources by root cause. `why` holds the known reason for each resource."""
    blocked = dict(pair for resource in status.resources for pair in _stopped_or_blocked(resource))
    groups: dict[tuple[str, str], list[str]] = {}
    dependents: dict[str, dict[str, InactiveReason]] = {}
    for name in blocked:
        root = _root(name, why)
        known = why.get(root)
        if known is not None and known.first_cause is not None:
            dependents.setdefault(known.first_cause.resource, {})[name] = known
        elif known is not None and known.kind in _CLUSTER_WIDE_REASONS:
            groups.setdefault((known.kind, ""), []).append(name)
        else:
            groups.setdefault(("", root), []).append(name)
    found = [
        _describe_stopped(status, kind, root or names[0], names, blocked, why) for (kind, root), names in groups.items()
    ]
    return [*found, *map(_describe_dependents, dependents.values())]


def _describe_dependents(reasons: Mapping[str, InactiveReason]) -> StoppedResources:
    """Describe the resources that need the same resource, which has no finding because it is disabled or active."""
    names = list(reasons)
    reason = reasons[names[0]]
    assert reason.first_cause is not None
    chains = (name for each in reasons.values() if each.first_cause for name in each.first_cause.constraints)
    first = replace(reason.first_cause, constraints=list(dict.fromkeys(chains)))
    summary = f"{listed(names)} {'are' if names[1:] else 'is'} not running"
    cause = f"{'they depend' if names[1:] else 'it depends'} on {describe_first_cause(first)}"
    way = reason.remedy or show_reason(first.resource)
    return StoppedResources(tuple(names), f"{summary}: {cause}", way, reason.kind, 0, summary, cause, first.resource)


_CLUSTER_WIDE_REASONS = frozenset({"no-quorum", "quorum-freeze", "no-fence-device", "stop-all", "maintenance-mode"})
"""The kinds of reason that apply to the whole cluster."""


def _describe_stopped(
    status: ClusterStatus,
    kind: str,
    root: str,
    names: list[str],
    blocked: dict[str, bool],
    why: Mapping[str, InactiveReason],
) -> StoppedResources:
    others = [name for name in names if name != root]
    reason = why.get(root)
    failure = _newest_failure_within(status, root) if reason is not None and reason.kind in FAILURE_KINDS else None
    last = (failure.last_change or 0) if failure is not None else 0

    def idle(summary: str, cause: str, way: Remedy | None, kind: str = "") -> StoppedResources:
        return StoppedResources(
            (root, *others), f"{summary}: {cause}" if cause else summary, way, kind, last, summary, cause
        )

    if kind:
        assert reason is not None
        return idle(
            f"{listed(names)} {'are' if len(names) > 1 else 'is'} not running", reason.text, reason.remedy, kind
        )
    waiting = f", and {listed(others)} {'wait' if len(others) > 1 else 'waits'} for it" if others else ""
    state = f"{root} is blocked{waiting}" if blocked.get(root) else f"{root} is not running{waiting}"
    if blocked.get(root) and failure is not None:
        risk = f"If {root} still runs on {failure.node}, a second copy can corrupt its data."
        way = advise(
            "Make sure that it is stopped there, then clear the failure", "crm resource cleanup", root, risk=risk
        )
        return idle(state, f"its {failure.task} failed on {failure.node}: {failure.cause}", way)
    if claim_notices(status.topics, (root,)):
        return idle(state, "the service may still be active elsewhere", show_reason(root), PLANNED)
    if reason is None:
        return idle(
            state,
            "the cluster will not start, stop or recover the resource" if blocked.get(root) else "",
            show_reason(root),
        )
    first = f"; in progress: {'; '.join(status.activity)}" if reason.kind == PLANNED and status.activity else ""
    way = reason.remedy or show_reason(root)
    if failure is not None and any(line not in failure.reason for line in failure.error_lines):
        way = show_failures(root)
    return idle(f"{state} ({reason.retry})" if reason.retry else state, f"{reason.text}{first}", way, reason.kind)


def show_reason(resource: str) -> Remedy:
    """Return a suggestion to run `crm explain` for the resource."""
    return advise("Show the reason", "crm explain", resource)


def show_failures(resource: str) -> Remedy:
    """Return a suggestion that the user list the resource's failed operations and their error output."""
    return advise("Show the error output", "crm resource failures", resource)


def _newest_failure_within(status: ClusterStatus, resource: str) -> FailureView | None:
    names = primitive_names(status.resources, resource)
    failures = (each for each in status.failures if base_name(each.resource) in names)
    return max(failures, key=lambda each: each.last_change or 0, default=None)


def newest_failure(status: ClusterStatus, resource: str, node: str = "") -> FailureView | None:
    """Return the most recent failed operation of a resource, on `node` if given."""
    mine = [each for each in status.failures if each.resource == resource and node in ("", each.node)]
    return max(mine, key=lambda each: each.last_change or 0, default=None)


def _root(name: str, why: Mapping[str, InactiveReason]) -> str:
    """Follow the dependencies of the stopped resource `name`, and return the resource that is the root cause."""
    seen = {name}
    while name in why and why[name].behind and why[name].behind not in seen:
        name = why[name].behind
        seen.add(name)
    return name


def _stopped_or_blocked(resource: ResourceView) -> Iterator[tuple[str, bool]]:
    """Yield (ID, is_blocked) for each part of a resource that is blocked or unexpectedly stopped."""
    if _is_not_run(resource):
        return  # The configuration check reports this case.
    if resource.disabled:
        # A disabled resource is a problem only if it is blocked, because it may still be running.
        yield from ((primitive.id, True) for primitive in resource.primitives() if primitive.blocked)
        return
    if resource.kind in ("clone", "bundle"):
        if not any(child.is_active(everything=True) or child.pending for child in resource.children):
            yield resource.id, False
        return
    for primitive in resource.primitives():
        if primitive.not_run:
            continue
        if primitive.blocked:
            yield primitive.id, True
        elif not (primitive.disabled or primitive.orphaned or primitive.nodes or primitive.pending):
            yield primitive.id, False


def _is_not_run(resource: ResourceView) -> bool:
    return bool(resource.not_run or (resource.children and all(_is_not_run(child) for child in resource.children)))


def listed(names: list[str]) -> str:
    """Join names as `a, b and c`, abbreviating a long list."""
    return join_words(abbreviated(names, _SHOWN_MAX))
