"""Resources that should run and do not, put together by what keeps them from it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from msgspec import Struct

from cib.values.attribute_names import base_name
from manage.ground.remedy import Remedy, advise
from manage.simulation.standstill import PLANNED, Standstill
from manage.status.locating import primitive_names
from manage.status.model import ClusterStatus, FailureView, ResourceView
from pengine.explain.values import FAILURE_KINDS

_SHOWN_MAX = 5


class Idle(Struct, frozen=True):
    """Resources that one cause keeps from running, the one that has it first."""

    names: tuple[str, ...]
    text: str
    remedy: Remedy | None
    kind: str = ""
    """Of the reason (`pengine.explain.values.Reason`), or PLANNED."""
    last: int = 0
    """When it failed for the last time, in seconds since the epoch; 0: that is not why."""
    summary: str = ""
    cause: str = ""
    """`text` consists of these two."""

    @property
    def for_quorum(self) -> bool:
        """Whether there are too few votes."""
        return self.kind in ("no-quorum", "quorum-freeze")


def names_to_explain(status: ClusterStatus) -> list[str]:
    """The resources that run nowhere, or are blocked, although they should run."""
    return list(dict.fromkeys(name for resource in status.resources for name, _ in _standing(resource)))


def idle_resources(status: ClusterStatus, why: Mapping[str, Standstill]) -> list[Idle]:
    """One entry for each cause. `why`: of each of `names_to_explain`, as far as it is known."""
    blocked = dict(pair for resource in status.resources for pair in _standing(resource))
    groups: dict[tuple[str, str], list[str]] = {}
    for name in blocked:
        root = _root(name, why)
        known = why.get(root)
        shared = known is not None and known.kind in _OF_ALL
        groups.setdefault((known.kind if known is not None and shared else "", "" if shared else root), []).append(name)
    return [_idle(status, kind, root or names[0], names, blocked, why) for (kind, root), names in groups.items()]


_OF_ALL = frozenset({"no-quorum", "quorum-freeze", "no-fence-device", "stop-all", "maintenance-mode"})
"""Kinds of reasons that hold for the cluster as a whole."""


def _idle(
    status: ClusterStatus,
    kind: str,
    root: str,
    names: list[str],
    blocked: dict[str, bool],
    why: Mapping[str, Standstill],
) -> Idle:
    others = [name for name in names if name != root]
    reason = why.get(root)
    failure = _newest_failure_within(status, root) if reason is not None and reason.kind in FAILURE_KINDS else None
    last = (failure.last_change or 0) if failure is not None else 0

    def idle(summary: str, cause: str, way: Remedy | None, kind: str = "") -> Idle:
        return Idle((root, *others), f"{summary}: {cause}" if cause else summary, way, kind, last, summary, cause)

    if kind:
        assert reason is not None
        return idle(f"{listed(names)} {'run' if len(names) > 1 else 'runs'} nowhere", reason.text, reason.remedy, kind)
    waiting = f", and {listed(others)} {'wait' if len(others) > 1 else 'waits'} for it" if others else ""
    state = f"{root} is blocked{waiting}" if blocked.get(root) else f"{root} runs nowhere{waiting}"
    if blocked.get(root) and failure is not None:
        risk = f"If {root} still runs on {failure.node}, a second copy can corrupt its data."
        way = advise(
            "Make sure that it is stopped there, then clear the failure", "crm resource cleanup", root, risk=risk
        )
        return idle(state, f"its {failure.task} failed on {failure.node}: {ended(failure)}", way)
    if reason is None:
        return idle(state, "the cluster does nothing with it" if blocked.get(root) else "", show_reason(root))
    first = f"; first: {'; '.join(status.activity)}" if reason.kind == PLANNED and status.activity else ""
    way = reason.remedy or show_reason(root)
    if failure is not None and any(line not in failure.reason for line in failure.error_lines):
        way = show_failures(root)
    return idle(state, f"{reason.text}{first}", way, reason.kind)


def show_reason(resource: str) -> Remedy:
    """Return the advice to read the scheduler's explanation."""
    return advise("Show the reason", "crm explain", resource)


def show_failures(resource: str) -> Remedy:
    """Return the advice to read the failed operations and their error output."""
    return advise("Show the error output", "crm resource failures", resource)


def _newest_failure_within(status: ClusterStatus, resource: str) -> FailureView | None:
    names = primitive_names(status.resources, resource)
    failures = (each for each in status.failures if base_name(each.resource) in names)
    return max(failures, key=lambda each: each.last_change or 0, default=None)


def newest_failure(status: ClusterStatus, resource: str, node: str = "") -> FailureView | None:
    """The last operation of a resource that failed, on one node or anywhere."""
    mine = [each for each in status.failures if each.resource == resource and node in ("", each.node)]
    return max(mine, key=lambda each: each.last_change or 0, default=None)


def ended(failure: FailureView) -> str:
    """What is known of the cause: the agent's own words, else the meaning of its code."""
    return failure.reason or (failure.rc_text if failure.status_code == 0 else failure.status)


def _root(name: str, why: Mapping[str, Standstill]) -> str:
    """What a resource waits for in the end."""
    seen = {name}
    while name in why and why[name].behind and why[name].behind not in seen:
        name = why[name].behind
        seen.add(name)
    return name


def _standing(resource: ResourceView) -> Iterator[tuple[str, bool]]:
    """Names, and whether each is blocked."""
    if _is_not_run(resource):
        return  # that is told by the configuration's check
    if resource.disabled:
        # What could not be stopped is in nobody's way, and runs on.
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
        elif not primitive.disabled and not primitive.nodes and not primitive.pending:
            yield primitive.id, False


def _is_not_run(resource: ResourceView) -> bool:
    return bool(resource.not_run or (resource.children and all(_is_not_run(child) for child in resource.children)))


def listed(names: list[str]) -> str:
    """Names in a sentence: not all where there are many."""
    shown = names if len(names) <= _SHOWN_MAX + 1 else [*names[:_SHOWN_MAX], f"{len(names) - _SHOWN_MAX} more"]
    return shown[0] if len(shown) == 1 else f"{', '.join(shown[:-1])} and {shown[-1]}"
