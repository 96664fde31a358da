"""Tests fencing by resetting a node, if the drill predicts that every service survives."""

from __future__ import annotations

import time

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import voters
from cib.document import Document
from ipc.system.waiting import wait_for
from manage.cib_backend import Backend, own_name
from manage.drill.failover_forecast import Fate, Forecaster, promotion_risk
from manage.drill.forecast_inputs import Evidence, gather
from manage.drill.live.preflight import loss_objections, unmanaged_objections
from manage.drill.recovery_time_estimates import observed_timeline
from manage.fencing.devices.fence_device_checks import FencingTest
from manage.fencing.devices.fence_node import fence_now
from manage.procedures import cluster_lock
from manage.procedures.procedure import ProcedureContext, ProcedureError, settle
from manage.state.status.service_status import read_status_with_services
from stonith.device import Device, is_same_node
from stonith.fence_race import DeviceSpeed

RECOVERY_S = 120
"""How long to wait for the services after the cluster is idle. Agents may allow a promotion only at a later monitor."""


class ResetPlan(Struct, frozen=True):
    """The predicted effects of resetting a node."""

    node: str
    fates: tuple[Fate, ...]
    objections: tuple[str, ...]
    survivors: frozenset[str]
    """The services that run now and are predicted to run afterwards."""


class Measurement(Struct, frozen=True):
    """The measured power-off time of one node of a pair, and its effect on the failover of the other node."""

    power_off_ms: dict[str, int]
    """The longest recent measurement of each device."""
    peer: str
    wait_ms: int
    """The time from a hang of the peer until the node may fence it, if the peer holds the lease."""
    unmeasured_wait_ms: int
    is_peer_measured: bool
    arbiter: str
    """The arbiter or quorum device. While it votes, neither node waits."""


class ResetResult(Struct, frozen=True):
    """A reset after which the services ran as predicted."""

    outcome: str
    fencing_s: float
    measurement: Measurement | None


def predict_reset(document: Document, evidence: Evidence, node: str, now: int) -> ResetPlan:
    """Predict a reset with the drill, and object to anything worse than a failover. Raises Failure."""
    forecaster = Forecaster(document, evidence, now)
    cluster, loss = forecaster.rehearsal.cluster, forecaster.predict_node_loss(node, failure="reset")
    objections = [
        *loss_objections(forecaster, loss, "reset", node),
        *unmanaged_objections(cluster, cluster.node_by_name[node.lower()]),
        *(promotion_risk(fate, each)[0] for fate in loss.fates for each in fate.arrivals if not each.is_in_step),
    ]
    if node in forecaster.nodes and node not in loss.fenced and not objections:
        objections.append(f"the cluster would not fence {node} if it were lost")
    running = frozenset(each.name for each in forecaster.rehearsal.services if each.is_served)
    return ResetPlan(node, loss.fates, tuple(dict.fromkeys(objections)), running.difference(loss.down))


def plan_reset(backend: Backend, node: str, test: FencingTest) -> ResetPlan:
    """Check whether a node of the running cluster can be reset safely, given a current test of the devices."""
    evidence = gather(backend)
    plan = predict_reset(backend.parsed(), evidence, node, int(time.time()))
    objections = []
    answers = (each for told in test.answers.values() for each in told)
    if node in test.out_of_reach or not any(each.ok and is_same_node(each.target, node) for each in answers):
        objections.append(f"no fence device responded for {node}")
    if node == own_name(backend):
        objections.append("you are running this command on the node to be reset, so you would not see the result")
    return ResetPlan(node, plan.fates, (*objections, *plan.objections), plan.survivors)


def require_safe(context: ProcedureContext, plan: ResetPlan) -> None:
    """Raise ProcedureError if there are objections that the user has not overridden."""
    if plan.objections and not context.force:
        text = f"{plan.node} was not reset because that is not safe (-F resets it anyway)"
        raise ProcedureError(text, tuple(f"  {each}" for each in plan.objections))


def reset_node(context: ProcedureContext, node: str, test: FencingTest) -> ResetResult:
    """Reset a node, and verify that the services recover. Raises Failure.

    The checks are repeated under the lock, because the cluster may have changed while the user was deciding.
    """
    with cluster_lock.locked(f"the fencing test of {node}", context.info):
        require_safe(context, plan := plan_reset(context.backend, node, test))
        begun = time.monotonic()
        outcome = fence_now(context.backend, node, lambda: settle(context))
        fencing_s = time.monotonic() - begun
        settle(context)
        if not wait_for(lambda: not _missing(context.backend, plan), RECOVERY_S, pause_s=1):
            raise ProcedureError(f"{outcome}, but not every service has recovered", _missing(context.backend, plan))
    evidence = gather(context.backend, replication=False)
    return ResetResult(outcome, fencing_s, measurement_of(context.backend.parsed(), evidence, node))


def measurement_of(document: Document, evidence: Evidence, node: str) -> Measurement | None:
    """Return the power-off measurement of a node, or None if it has none. Only a pair has measurements."""
    timeline = observed_timeline(document, evidence, has_fence_race=True)

    def times_ms(target: str) -> dict[str, int]:
        speeds = {each.id: timeline.speed_of(each, target).power_off_ms for each in timeline.fencing.devices}
        return {name: each for name, each in speeds.items() if each is not None}

    def without_measurement(device: Device, target: str) -> DeviceSpeed:
        return timeline.speed_of(device, target)._replace(power_off_ms=None)

    peer = next((each for each in voters(document) if each != node), None)
    if peer is None or not times_ms(node):
        return None
    wait_ms, unmeasured_wait_ms = (
        evidence.deadtime_ms + each.lease_wait_ms(peer, node)
        for each in (timeline, replace(timeline, speed_of=without_measurement))
    )
    return Measurement(times_ms(node), peer, wait_ms, unmeasured_wait_ms, bool(times_ms(peer)), evidence.arbiter)


def _missing(backend: Backend, plan: ResetPlan) -> tuple[str, ...]:
    services = read_status_with_services(backend.read()).services
    return tuple(
        f"  {each.name} {each.text}" for each in services if each.name in plan.survivors and not each.is_served
    )
