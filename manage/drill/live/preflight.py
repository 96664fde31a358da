"""The preflight checks of a live drill, without I/O. Force overrides only missing evidence of replication."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct
from msgspec.structs import replace

from cib import operations
from cib.configuration import bundle_nodes, cluster_options, fenceable_nodes, node_id, voters
from cib.document import Document
from cib.status import set_transient_attribute
from cib.values.attribute_names import SHUTDOWN
from crmd import running_drill_record
from crmd.messages import ClusterState, FencingChecked
from crmd.recorded.fencer_adapter import devices_of
from crmd.running_drill_record import DrillMark, Kind
from manage.common.suggested_fix import advise
from manage.configuration.checks.fencing_check import devices_for, unreached_nodes
from manage.drill import remediation_advice
from manage.drill.failover_forecast import Forecaster, Loss, abbreviated_list, promotion_risk
from manage.drill.forecast_inputs import Evidence
from manage.fencing.devices.fence_device_checks import FencingTest
from manage.procedures.cluster_lock import reject_unfinished
from manage.resources.replication.replica_sync_state import Replica, Sync
from manage.state.status.failover_readiness import LOCAL_DATA, start_risks
from pengine.constants import STOPPED
from pengine.explain.availability_types import Service
from pengine.working_set.cluster_model import Cluster, Node, Resource

ANSWERS_HOLD_S = 3600
_CLOCK_SKEW_S = 60
_NO_QUORUM = advise("Show how to fix this", "crm cluster drill").after(
    "the remaining nodes would have no quorum without {}"
)


class Readiness(Struct, frozen=True):
    """The results of the preflight checks, and the predicted outcome of the drill."""

    loss: Loss
    services: tuple[Service, ...]
    """The services that should be running."""
    objections: tuple[str, ...]
    assured: tuple[str, ...]
    """Descriptions of the checks that passed."""
    remarks: tuple[str, ...]
    unverified: tuple[str, ...] = ()
    """The promotions for which there is no evidence that the instance is in sync. They require force."""
    replicas: tuple[Replica, ...] = ()
    online: tuple[str, ...] = ()
    """All online nodes. `assured` abbreviates this list and the next."""
    in_sync: tuple[str, ...] = ()
    """The resources whose replicas are in sync."""


def is_recent(checks: Iterable[FencingChecked], members: Iterable[str], devices: Iterable[str], now: int) -> bool:
    """Return whether every member has tested every fencing device within the last hour."""
    asked = {
        each.node: {one.device for one in each.answers}
        for each in checks
        if -_CLOCK_SKEW_S <= now - each.checked_at < ANSWERS_HOLD_S
    }
    return all(asked.get(member, set()).issuperset(devices) for member in members)


def unsupported(document: Document, kind: Kind, node: str, origin: str) -> str:
    """Return why this kind of drill cannot be run on the node at all, or an empty string if the drill is supported."""
    if node in bundle_nodes(document):
        return f"{node} is a replica of a bundle. Name the host of its container instead"
    if kind != "move" and node not in voters(document):
        return f"{node} is a remote or guest node, so only --move is supported"
    if kind != "move" and node == origin:
        return f"{node} is the local node. Run the drill from another member, which can observe it"
    return ""


def readiness(
    document: Document, state: ClusterState, evidence: Evidence, test: FencingTest | None, mark: DrillMark
) -> Readiness:
    """Check whether the cluster is ready for a live drill. Raises Failure.

    `test` is the result of a fence device test from the last hour, or None if there are no fence devices.
    """
    reject_unfinished(document)
    ready = node_readiness(document, evidence, test, mark)
    return replace(ready, objections=(*_cluster_objections(state), *ready.objections))


def node_readiness(
    document: Document, evidence: Evidence, test: FencingTest | None, mark: DrillMark, *, accepts_standby: bool = False
) -> Readiness:
    """Check whether the cluster can do without the node of `mark`, and predict the failover. Raises Failure."""
    present = Forecaster(document, evidence, mark.began)
    cluster = present.rehearsal.cluster
    node = cluster.node_by_name[mark.node.lower()]
    services = tuple(each for each in present.rehearsal.services if each.state != "off")
    loss, is_heeded = _predict(document, present, evidence, mark)
    risky = [(fate, each) for fate in loss.fates for each in fate.arrivals if not each.is_in_step]
    unverified = tuple(promotion_risk(fate, each)[0] for fate, each in risky if each.sync is Sync.UNKNOWN)
    doubtful = {each.resource for _, each in risky}
    doubtful |= {each.instance.resource for each in present.replicas if not each.sync.has_all_data}
    replicas = sorted({each.instance.resource for each in present.replicas if each.sync is Sync.IN_SYNC} - doubtful)
    objections = [
        *_node_objections(cluster, node, is_heeded=is_heeded, accepts_standby=accepts_standby),
        *(f"{each.name} is not online" for each in cluster.nodes if each is not node and _is_missing(each)),
        *(f"{each.name} {each.text}" for each in services if not each.is_served),
        *loss_objections(present, loss, mark.kind, node.name),
        *_describe(present.replicas, "is not in sync", Sync.BEHIND, Sync.BROKEN),
        *(promotion_risk(fate, each)[0] for fate, each in risky if each.sync is Sync.ASYNCHRONOUS),
        *_fencing_objections(document, test, mark),
    ]
    starts = [(each.resource, each.node) for fate in loss.fates for each in fate.arrivals if each.task == "start"]
    is_unready = any(start_risks(evidence.failover, starts))
    objections += (remedy.after(text) for text, remedy in start_risks(evidence.failover, starts, {LOCAL_DATA}))
    fences = cluster.options.fencing_enabled
    assured = [
        f"all nodes are online ({abbreviated_list(present.nodes, 8)})",
        "all services are running" + ("" if is_unready else ", and are predicted to run after the failover"),
        *([f"replicas are in sync ({abbreviated_list(replicas, 8)})"] if replicas else []),
        *(
            ["all fencing devices passed a test for all nodes within the last hour"]
            if fences and test is not None
            else []
        ),
    ]
    named = {(each.resource, each.node) for _, each in risky}
    others = (each for each in present.replicas if (each.instance.resource, each.instance.node) not in named)
    remarks = [
        *loss.remarks,
        *_describe(others, "is not known to be in sync", Sync.UNKNOWN, Sync.ASYNCHRONOUS),
        *([] if fences else ["fencing is disabled, so a failed stop would block its service"]),
        *(f"fencing device {name} is stopped and will not be used" for name in (test.stopped if test else ())),
    ]
    distinct = tuple(dict.fromkeys(objections))
    return Readiness(
        loss, services, distinct, tuple(assured), tuple(remarks), unverified, tuple(present.replicas),
        online=tuple(present.nodes), in_sync=tuple(replicas),
    )  # fmt: skip


def loss_objections(present: Forecaster, loss: Loss, kind: Kind, node: str) -> Iterator[str]:
    """Describe the predicted effects of taking a node away that are worse than a failover."""
    if kind != "move" and not present.keeps_quorum(node):
        yield _NO_QUORUM.format(node)
    yield from (f"{each.service} would stay down{each.why and ': '}{each.why}" for each in loss.fates if not each.after)
    yield from loss.remarks if loss.down else ()
    yield from (f"{name} would be fenced" for name in loss.fenced if (kind, name) != ("reset", node))


def _predict(document: Document, present: Forecaster, evidence: Evidence, mark: DrillMark) -> tuple[Loss, bool]:
    """Predict the outcome of a live drill, and also return whether putting the node in standby would take effect.

    A `move` or `stop` drill is simulated as a change of the CIB rather than as a node failure.
    """
    if mark.kind == "reset":
        return present.predict_node_loss(mark.node, failure="reset"), True
    supposed = document.copy()
    if mark.kind == "stop":
        requests = [set_transient_attribute(node_id(document, mark.node), SHUTDOWN, str(mark.began))]
    else:
        requests = running_drill_record.begin_standby(supposed, mark.node, f"predicted-{mark.key}")
    operations.perform(supposed, requests, validator=None)
    then = Forecaster(supposed, evidence, mark.began)
    return then.predict_node_loss(), mark.kind == "stop" or then.rehearsal.cluster.node_by_name[
        mark.node.lower()
    ].standby


def _cluster_objections(state: ClusterState) -> Iterator[str]:
    if not state.dc or not state.quorate or not state.config_writes:
        yield "there is no DC with quorum that could roll the drill back"
    elif not state.all_joined:
        yield "some members are still joining the cluster. Try again when they have joined"
    elif not state.idle:
        yield advise("Wait until it is idle", "crm cluster wait_for_startup").after("the cluster is busy")


def _node_objections(cluster: Cluster, node: Node, *, is_heeded: bool, accepts_standby: bool) -> Iterator[str]:
    if node.maintenance or (node.standby and not accepts_standby):
        yield f"{node.name} is in {'maintenance' if node.maintenance else 'standby'}"
    elif not is_heeded:
        remedy = advise("Delete the attribute", "crm_standby", "-D", "-l", "reboot", "-N", node.name)
        yield remedy.after("standby would have no effect, because a transient attribute overrides it")
    else:
        yield from unmanaged_objections(cluster, node)


def unmanaged_objections(cluster: Cluster, node: Node) -> Iterator[str]:
    """Describe the resources on a node that the cluster would not recover."""
    if alone := [each.base_id for each in _primitives(cluster) if node in each.found.running_on and not each.managed]:
        yield f"{', '.join(alone)} on {node.name} is unmanaged and would not fail over"


def _is_missing(node: Node) -> bool:
    """Return whether a node is unexpectedly offline. Guest nodes and disabled remote nodes do not count."""
    is_unwanted = node.connection is not None and node.connection.settings.target_role == STOPPED
    return not (node.is_guest or is_unwanted) and (not node.online or node.unclean or node.pending or node.shutdown)


def _describe(replicas: Iterable[Replica], problem: str, *states: Sync) -> Iterator[str]:
    for each in replicas:
        if each.sync in states:
            yield f"{each.instance.resource} on {each.instance.place} {problem} ({each.detail})"


def _fencing_objections(document: Document, test: FencingTest | None, mark: DrillMark) -> Iterator[str]:
    if not cluster_options(document).stonith_enabled:
        if mark.kind == "reset":
            yield remediation_advice.SET_UP_FENCING.after("fencing is disabled")
        return
    fencing = devices_of(document, concurrent=True, watchdog_ms=cluster_options(document).watchdog_timeout_ms)
    nodes = fenceable_nodes(document)
    unreached = unreached_nodes(fencing, list(voters(document)), nodes)
    yield from (remediation_advice.add_device(name).after(f"no device can fence {name}") for name in unreached)
    # A node without a device may rely on its watchdog.
    failing = (name for name in (test.out_of_reach if test else ()) if devices_for(fencing, name))
    yield from (remediation_advice.REPAIR_DEVICE.after(f"no device can fence {name}") for name in failing)
    if test is not None:
        yield from test.device_problems
        yield from (f"{member} could not test the fencing devices: {why}" for member, why in test.unasked.items())


def _primitives(cluster: Cluster) -> Iterator[Resource]:
    return (each for each in cluster.by_id.values() if not each.children)
