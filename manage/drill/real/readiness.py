"""Whether a drill may begin (pure). Nothing overrides an objection: who wants the risk has `crm cluster fence-test`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct

from cib import operations
from cib.configuration import cluster_options, fenceable_nodes, node_id, voters
from cib.document import Document
from cib.status import set_transient_attribute
from cib.values.attribute_names import SHUTDOWN
from crmd import drill_mark
from crmd.drill_mark import DrillMark
from crmd.messages import ClusterState, FencingChecked
from crmd.peer_messages import DRILLS
from crmd.recorded.fencing_link import devices_of
from ipc import exit_codes
from manage.actions.asking_devices import FencingTest
from manage.configuration.fencing_check import devices_for, unreached_nodes
from manage.drill.evidence import Evidence, replica_on
from manage.drill.forecast import Forecaster, Loss, some
from manage.ground.failure import Failure
from pengine.explain.service_values import Service
from pengine.run.working import Cluster, Node, Resource
from pengine.vocabulary import STOPPED

ANSWERS_HOLD_S = 3600
_NO_QUORUM = "the others would have no quorum without {}: 'crm cluster drill' says what mends that"
_NO_SCORE = "no promotion score"
_MEANT_TO_LAG = ("STREAMING|ASYNC", "STREAMING|POTENTIAL")
"""What pgsql notes of a standby that follows, and that no commit waits for."""


class Readiness(Struct, frozen=True):
    """Sentences, with what is foretold."""

    loss: Loss
    services: tuple[Service, ...]
    """Those that are to run."""
    objections: tuple[str, ...]
    assured: tuple[str, ...]
    """What was found to be as it has to."""
    remarks: tuple[str, ...]


def is_recent(checks: Iterable[FencingChecked], members: Iterable[str], devices: Iterable[str], now: int) -> bool:
    """Whether each member has asked each device within the hour."""
    asked = {
        each.node: {one.device for one in each.answers} for each in checks if now - each.checked_at < ANSWERS_HOLD_S
    }
    return all(asked.get(member, set()).issuperset(devices) for member in members)


def refuse_second(document: Document) -> None:
    """Raises Failure while there is a drill."""
    if (other := drill_mark.read(document)) is not None:
        raise Failure(exit_codes.EXISTS, f"{other.text} is under way, from {other.origin}: there is one at a time")


def readiness(
    document: Document, state: ClusterState, evidence: Evidence, test: FencingTest | None, mark: DrillMark
) -> Readiness:
    """`test`: what the devices have answered within the hour; None: there are none. Raises Failure."""
    refuse_second(document)
    present = Forecaster(document, evidence, mark.began)
    cluster = present.rehearsal.cluster
    node = cluster.node_by_name[mark.node.lower()]
    services = tuple(each for each in present.rehearsal.services if each.state != "off")
    loss, is_heeded = _foretold(document, present, evidence, mark)
    lagging, replicas, unknown = _replicas(cluster, loss)
    objections = [
        *_of_cluster(state),
        *_of_node(cluster, node, mark, is_heeded=is_heeded),
        *([] if mark.kind == "move" or present.keeps_quorum(node.name) else [_NO_QUORUM.format(node.name)]),
        *(f"{each.name} is missing" for each in cluster.nodes if each is not node and _is_missing(each)),
        *(f"{each.name} {each.text}" for each in services if not each.is_served),
        *(f"{each.service} would stay down{each.why and ': '}{each.why}" for each in loss.fates if not each.after),
        *(loss.remarks if loss.down else ()),
        *(f"{name} would be fenced" for name in loss.fenced if (mark.kind, name) != ("reset", mark.node)),
        *lagging,
        *_of_fencing(document, test, mark),
    ]
    fences = cluster.options.fencing_enabled
    assured = [
        f"no node is missing ({some(present.nodes, 8)})",
        "every service runs, and does so at the foretold end",
        *([f"replicas are in step ({some(replicas, 8)})"] if replicas else []),
        *(["all fencing devices answered for all nodes within the hour"] if fences and test is not None else []),
    ]
    remarks = [
        *(each for each in loss.remarks if "out of step" not in each),
        *(f"whether the replicas of {name} are in step is not known: its agent notes nothing" for name in unknown),
        *([] if fences else ["fencing is off: a stop that fails blocks its service"]),
        *(f"{name} is stopped, and so not used for fencing" for name in (test.stopped if test else ())),
    ]
    return Readiness(loss, services, tuple(dict.fromkeys(objections)), tuple(assured), tuple(remarks))


def _foretold(document: Document, present: Forecaster, evidence: Evidence, mark: DrillMark) -> tuple[Loss, bool]:
    """With whether the drill's standby would count. A node that goes in good order is no loss: it is decided about."""
    if mark.kind == "reset":
        return present.of_nodes(mark.node), True
    supposed = document.copy()
    if mark.kind == "stop":
        requests = [set_transient_attribute(node_id(document, mark.node), SHUTDOWN, str(mark.began))]
    else:
        operations.perform(supposed, drill_mark.write(supposed, mark), validator=None)
        requests = drill_mark.hold(supposed, mark)
    operations.perform(supposed, requests, validator=None)
    then = Forecaster(supposed, evidence, mark.began)
    return then.of_nodes(), mark.kind == "stop" or then.rehearsal.cluster.node_by_name[mark.node.lower()].standby


def _of_cluster(state: ClusterState) -> Iterator[str]:
    if not state.dc or not state.quorate or not state.config_writes:
        yield "there is no DC with quorum, which could take the drill back"
    elif DRILLS not in state.all_know:
        yield "not all members are of a version that can take a drill back as DC: update them first"
    elif not state.idle:
        yield "the cluster is at work: 'crm cluster wait_for_startup' waits for the end of that"


def _of_node(cluster: Cluster, node: Node, mark: DrillMark, *, is_heeded: bool) -> Iterator[str]:
    if mark.kind != "move" and node.is_remote_kind:
        yield f"{node.name} is a remote node, for which there is only --move"
    elif mark.kind != "move" and node.name == mark.origin:
        yield f"{node.name} is the node where you are, and nobody would watch: enter it on another one"
    if node.standby or node.maintenance:
        yield f"{node.name} is in {'standby' if node.standby else 'maintenance'}"
    elif not is_heeded:
        yield f"a standby would not count: 'crm_standby -D -l reboot -N {node.name}' deletes what goes before it"
    elif alone := [each.base_id for each in _primitives(cluster) if node in each.found.running_on and not each.managed]:
        yield f"{some(alone)} on {node.name} is not managed, and would be started nowhere else"


def _is_missing(node: Node) -> bool:
    """Guests are resources, and a remote node whose connection is stopped on request is meant to be away."""
    is_unwanted = node.connection is not None and node.connection.settings.target_role == STOPPED
    return not (node.is_guest or is_unwanted) and (not node.online or node.unclean or node.pending or node.shutdown)


def _replicas(cluster: Cluster, loss: Loss) -> tuple[list[str], list[str], list[str]]:
    """What is said of those that are not in step; the resources whose replicas are; those of which nothing is known."""
    promoted = {(one.resource, one.node) for each in loss.fates for one in each.arrivals if one.task == "promote"}
    told: dict[str, list[tuple[str, bool, str]]] = {}
    for each in _primitives(cluster):
        for node in each.found.running_on if each.top().settings.promotable else ():
            told.setdefault(each.base_id, []).append((node.name, *replica_on(node, each.base_id, each.type)))
    known = {name: found for name, found in told.items() if any(said != _NO_SCORE for _, _, said in found)}
    lagging = [
        f"{name} on {node} is not in step ({said})"
        for name, found in known.items()
        for node, is_in_step, said in found
        if not is_in_step and (said not in _MEANT_TO_LAG or (name, node) in promoted)
    ]
    return lagging, list(known), [name for name in told if name not in known]


def _of_fencing(document: Document, test: FencingTest | None, mark: DrillMark) -> Iterator[str]:
    if not cluster_options(document).stonith_enabled:
        if mark.kind == "reset":
            yield "fencing is off: 'crm cluster fence-setup'"
        return
    fencing = devices_of(document, concurrent=True, watchdog_ms=cluster_options(document).watchdog_timeout_ms)
    nodes = fenceable_nodes(document)
    unreached = unreached_nodes(fencing, list(voters(document)), nodes)
    # One that has no device may count on its watchdog.
    unreached += [name for name in (test.out_of_reach if test else ()) if devices_for(fencing, name)]
    yield from (f"nothing can fence {name}: 'crm cluster fence-test' shows what the devices say" for name in unreached)
    if test is not None:
        yield from test.bad_answers
        yield from (f"{member} asked no device: {why}" for member, why in test.unasked.items())


def _primitives(cluster: Cluster) -> Iterator[Resource]:
    return (each for each in cluster.by_id.values() if not each.children)
