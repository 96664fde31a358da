"""Simulates a scenario and reports the cluster's actions, its final state and any services left stopped."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from cib.document import Document
from cib.values.attribute_names import base_name
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.drill.failover_forecast import abbreviated_list
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.what_if.injected_events import LOST, STEPS_MAX, Supposition, inject_event
from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.state.simulation.editable_status import StatusCopy
from manage.state.simulation.placement_explanation import text_lines
from manage.state.simulation.unfenceable_nodes import out_of_reach
from manage.state.status.model import ClusterStatus, ResourceView
from pengine.gc_pause import paused_gc


class BeforeAfter(Struct, frozen=True):
    """The location of a resource, or the state of a node, before and after a simulation."""

    name: str
    before: str
    after: str
    is_missing: bool = False
    """Whether a service that is running now would be down."""


class Supposed(Struct, frozen=True):
    """The result of a what-if simulation."""

    sentence: str
    level: str
    """The verdict: well if all services survive, risk if there are warnings, or wrong if a service would be down."""
    steps: tuple[Supposition, ...]
    against: tuple[str, ...]
    """The problems that the simulation found."""
    deeds: tuple[str, ...]
    """The cluster's actions in execution order."""
    resources: tuple[BeforeAfter, ...]
    """The resources whose location or role would change."""
    nodes: tuple[BeforeAfter, ...]
    explanation: tuple[str, ...] = ()
    """The placement explanation for the requested resource."""

    @property
    def other_objections(self) -> tuple[str, ...]:
        """Return the problems that the simulation found, other than resources that would stop running.

        `against` lists all problems, beginning with one entry for each such resource. Those entries are skipped.
        """
        return self.against[sum(each.is_missing for each in self.resources) :]


def simulate_scenario(snapshot: Snapshot, steps: Sequence[Supposition], explain: str = "") -> Supposed:
    """Simulate events, and optionally explain the placement of the resource `explain`.

    Raise Failure for invalid input.
    """
    if len(steps) > STEPS_MAX:
        raise Failure(exit_codes.USAGE, f"at most {STEPS_MAX} steps can be simulated, found {len(steps)}")
    now, reading = snapshot.brief_status, snapshot.reading
    copy = StatusCopy(reading.name, reading.document.to_bytes())
    for step in steps:
        inject_event(copy, snapshot.copy, step, snapshot.evidence.keeps_quorum)
    with paused_gc():
        deeds = _run_transitions(copy) if steps else []
    after = Snapshot(
        replace(reading, document=Document.from_bytes(copy.document), live=None, state=None), snapshot.assessment
    )
    then = after.brief_status
    resources = tuple(_resources(now, then))
    missing = [each.name for each in resources if each.is_missing]
    lost = [step.name for step in steps if step.kind == "node" and step.becomes == LOST]
    waits = _unfenced(snapshot, lost)
    disturbed = _disturbed(now, then, steps, missing)
    against = (
        *(f"{name} would be down" for name in missing),
        *(
            f"No device can fence {node}. Its resources would not fail over until you confirm that it is powered off"
            for node in waits
        ),
        *(
            [
                f"These services would be interrupted: {abbreviated_list(disturbed)}. Set resource-stickiness to keep "
                "services in place"
            ]
            if disturbed
            else []
        ),
        *_quorum(now, then),
        *snapshot.stale_promotions(lost),
    )
    level = WRONG if missing else RISK if against else WELL
    sentence = _sentence(steps, missing, waits, disturbed, moved=_moves_a_service(now, resources))
    if steps and reading.part is not None:
        level, sentence = RISK, "Unknown: the result depends on parts of the cluster that your ACL may hide"
    return Supposed(
        sentence=sentence,
        level=level,
        steps=tuple(steps),
        against=against,
        deeds=tuple(deeds),
        resources=resources,
        nodes=tuple(_nodes(now, then)),
        explanation=tuple(text_lines(after.explanation(explain))) if explain else (),
    )


def _run_transitions(copy: StatusCopy) -> list[str]:
    deeds: list[str] = []
    for steps in copy.run_until_idle():
        done = [step.text for step in steps if not step.blocked]
        if done != deeds[-len(done) :]:
            deeds += done
    return deeds


def _sentence(
    steps: Sequence[Supposition], missing: list[str], waits: list[str], disturbed: list[str], *, moved: bool
) -> str:
    if not steps:
        return "No events have been added yet to the simulation"
    if missing:
        return f"No: {abbreviated_list(missing)} would be down"
    if waits:
        return f"Not automatically: no device can fence {', '.join(waits)}, so failover would need an administrator"
    if disturbed:
        which = (
            (f"{len(disturbed)} services on unaffected nodes") if disturbed[1:] else "one service on an unaffected node"
        )
        return f"Yes, but {which} would be interrupted"
    return f"Yes: all running services would survive{', some after failover' if moved else ''}"


def _disturbed(now: ClusterStatus, then: ClusterStatus, steps: Sequence[Supposition], missing: list[str]) -> list[str]:
    """Return the services that would be moved off their node as a side effect, although no simulated event affects that
    node.
    """
    concerned = {step.name if step.kind == "node" else step.node for step in steps}
    if "" in concerned:
        return []  # Quorum and ticket events affect all nodes.
    later = {each.name: {part.name: part.nodes for part in each.parts} for each in then.services}
    return [
        service.name
        for service in now.services
        if service.is_served and service.name not in missing and service.name in later
        and any(
            (part.single or part.promoted) and concerned.isdisjoint(part.nodes)
            and not set(part.nodes) <= set(later[service.name].get(part.name, ()))
            for part in service.parts
        )
    ]  # fmt: skip


def _unfenced(snapshot: Snapshot, lost: list[str]) -> list[str]:
    """Return the lost nodes for which no fence device is configured."""
    if not snapshot.brief_status.summary.fencing_enabled or snapshot.reading.part is not None:
        return []  # An ACL may hide the devices.
    unreached = out_of_reach(snapshot.reading.document)
    return [node for node in lost if node in unreached]


def _quorum(now: ClusterStatus, then: ClusterStatus) -> Iterator[str]:
    if now.summary.coordinator.quorate and not then.summary.coordinator.quorate:
        yield "The remaining nodes would have no quorum"
    if not now.summary.fencing_enabled:
        yield "Fencing is disabled: a lost node may still write to shared disks"


def _resources(now: ClusterStatus, then: ClusterStatus) -> Iterator[BeforeAfter]:
    later = {view.id: view for view in then.resources}
    lost = _available_parts(now) - _available_parts(then)
    for view in now.resources:
        other = later.get(view.id)
        before, after = _where(view), _where(other) if other is not None else "nowhere"
        if before != after and not view.internal:
            names = (view.id, *(base_name(each.id) for each in view.primitives()))
            yield BeforeAfter(view.id, before, after, is_missing=not lost.isdisjoint(names))


def _moves_a_service(now: ClusterStatus, places: Sequence[BeforeAfter]) -> bool:
    services = {view.id for view in now.resources if not view.is_fence_device and view.running_on()}
    return any(each.name in services and not each.is_missing for each in places)


def _available_parts(status: ClusterStatus) -> set[str]:
    return {part.name for service in status.services for part in service.parts if part.nodes}


def _where(view: ResourceView) -> str:
    nodes = sorted({node.name for node in view.running_on() if node.online})
    primaries = (node for each in view.primitives() if each.role == "Promoted" for node in each.nodes)
    promoted = sorted({node.name for node in primaries if node.online})
    return (", ".join(nodes) or "nowhere") + (f" (promoted on {', '.join(promoted)})" if promoted else "")


def _nodes(now: ClusterStatus, then: ClusterStatus) -> Iterator[BeforeAfter]:
    later = {view.name: view.state for view in then.nodes}
    for view in now.nodes:
        before, after = view.state, later.get(view.name, "unknown")
        if before != after:
            yield BeforeAfter(view.name, before, after)
