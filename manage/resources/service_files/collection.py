"""Asks the nodes for the state of the services' files and of their machines. The caller must be root on a member."""

from __future__ import annotations

import base64
import zlib
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cache, partial

import msgspec
from msgspec.structs import replace

from cib.document import Document
from cib.values.scalars import MINUS_INFINITY
from crmd.client import ClientError
from crmd.incidents.operation_timings import newest
from ipc import exit_codes
from manage.drill.forecast_inputs import recorded_starts
from manage.health.failover_readiness.dependencies import primitives_of
from manage.health.failover_readiness.node_facts import NodeFacts, ResourceFacts, Scope
from manage.health.node_checks.node_inspection import inspect_for_failover
from manage.nodes.remote_execution.node_inspection import inspect_node
from manage.nodes.remote_execution.run_on_nodes import map_nodes
from manage.resources.service_files.differences import compare, with_parents
from manage.resources.service_files.items import Examined, Item, Machine, MachineQuestion, NodeStates, Question
from manage.resources.service_files.setups import Setups, is_real_service
from manage.state.status.conditions import cluster_of
from pengine.constants import ABSENT, CLONE
from pengine.placement.readiness import not_ready_for
from pengine.scheduler import apply_constraints
from pengine.working_set.cluster_model import Cluster, Node, Resource

TOPIC = "service-files"
MACHINE_TOPIC = "machine"
_ROUNDS_MAX = 4
_ITEMS_PER_ROUND = 4000
_DECODED_BYTES_MAX = 4 << 20
_WITNESSES = 3
"""The number of members that are asked for past starts. Each member records those of the whole cluster."""


def examine_nodes(document: Document, facts: dict[str, NodeFacts], now: int, *, keeps_source: bool = False) -> Setups:
    """Examine, on every node in `facts`, all items that any of them has listed.

    If a service runs on a node that was not ready for it, another node lists its items too, unless `keeps_source`.
    That list is added to `facts`.
    """
    if not any(each.items for node in facts.values() for each in node.resources.values()):
        return Setups()
    cluster = cluster_of(document, now)
    serving = {node.name: [each for each in node.running if not each.found.failed] for node in cluster.nodes}
    unready = [each for node in cluster.nodes for each in serving[node.name] if is_unready(cluster, node, each)]
    references, starts = {}, past_starts(cluster) if unready else None
    if starts is not None:
        apply_constraints(cluster)
        references = {each.base_id: reference_node(cluster, each, facts, starts) for each in unready}
    for node in () if keeps_source else set(references.values()) - {""}:
        names = [name for name, each in references.items() if each == node and name in facts[node].resources]
        listed = inspect_for_failover(document, [node], Scope(names, node))[0] if names else {}
        facts[node].resources |= listed.get(node, NodeFacts()).resources
    proven = {name: [each.base_id for each in running if each not in unready] for name, running in serving.items()}
    files, are_equal = _examine_files(document, facts)
    starts = past_starts(cluster) if starts is None and not are_equal else starts
    return Setups(files, _examine_machines(document, facts, proven, files, now), references, starts or {})


def past_starts(cluster: Cluster) -> dict[tuple[str, str], int]:
    """Return the time of each primitive's last start on each node."""
    members = [each.name for each in cluster.nodes if each.online and not each.is_remote_kind][:_WITNESSES]
    timings = newest(one for each in members for one in recorded_starts(each))
    return {(name, node): each.at for (name, node, task), each in timings.items() if task == "start"}


def is_unready(cluster: Cluster, node: Node, primitive: Resource) -> bool:
    """Return whether the last background check found that a node was not ready for a primitive that is not cloned."""
    return primitive.top().kind < CLONE and primitive.outermost().id in not_ready_for(cluster, node)


def reference_node(
    cluster: Cluster, primitive: Resource, online: Collection[str], starts: Mapping[tuple[str, str], int]
) -> str:
    """Return the ready node that ran a primitive most recently, or "". The constraints must have been applied."""
    members = list(primitives_of(primitive.top()))
    ready = (each for each in cluster.nodes if each.name in online and not is_unready(cluster, each, primitive))
    names = (each.name for each in ready if may_run(members, each.index))
    return max(names, key=lambda name: starts.get((primitive.base_id, name), 0), default="")


def may_run(primitives: Sequence[Resource], node: int) -> bool:
    """Return whether the permanent constraints allow a node. Standby and the bans of a move end again."""
    owners = (owner for each in primitives for owner in (each, each.top()))
    rules = (each for owner in owners for each in owner.locations if not each.id.startswith("cli-"))
    is_known = all(each.placement.allowed.scores[node] != ABSENT for each in primitives)
    return is_known and not any(each.scores.get(node, 0) <= MINUS_INFINITY and not each.role for each in rules)


def _identities(facts: Mapping[str, NodeFacts]) -> tuple[list[str], list[str]]:
    names = sorted({each for name in facts for each in (name, name.partition(".")[0])})
    return names, sorted({each for node in facts.values() for each in node.addresses})


def _examine_files(document: Document, facts: Mapping[str, NodeFacts]) -> tuple[NodeStates, bool]:
    """Return the items' states, and whether the nodes have equal files."""
    listed = (each for node in facts.values() for resource in node.resources.values() for each in resource.items)
    question = Question(with_parents(listed), *_identities(facts))
    # Equal answers share one object, so that memory does not grow with the number of nodes.
    decode = cache(partial(_decoded, Examined))
    states = map_nodes(partial(_ask, document, question, decode), facts)
    trees = (each for each in question.items if each.kind == "content")
    differing = [each for each in trees if len({id(one[each]) for one in states.values() if each in one}) > 1]
    if differing:  # Modification times differ between all nodes, so they are fetched only if they matter.
        timed = map_nodes(partial(_ask, document, replace(question, items=differing, with_times=True), decode), facts)
        states = {node: each | timed[node] for node, each in states.items()}
    return states, not differing


def _machine_question(facts: Mapping[str, NodeFacts]) -> MachineQuestion:
    uses = [(name, each) for node in facts.values() for name, each in node.resources.items() if is_real_service(each)]
    verified = sorted({name for _, each in uses for name in each.packages})
    names, addresses = _identities(facts)
    return MachineQuestion(sorted({name for name, _ in uses}), verified, [*names, *addresses])


def _examine_machines(
    document: Document,
    facts: Mapping[str, NodeFacts],
    serving: Mapping[str, Collection[str]],
    files: NodeStates,
    now: int,
) -> dict[str, Machine]:
    question = _machine_question(facts)

    def ask(node: str) -> Machine | None:
        here = [each for each in question.resources if each in serving.get(node, ())]
        equal_at = {name: now for name in here if _has_equal_copy(facts[node].resources.get(name), node, files)}
        return _ask_machine(document, node, replace(question, serving=here, equal_at=equal_at))

    answers = map_nodes(ask, facts) if question.resources and len(facts) > 1 else {}
    return {node: each for node, each in answers.items() if each is not None}


def _has_equal_copy(uses: ResourceFacts | None, node: str, files: NodeStates) -> bool:
    trees = [each for each in (uses.items if uses else ()) if each.kind == "content"]
    others = (
        compare(trees, node, files[node], each, shares_files=False) for name, each in files.items() if name != node
    )
    return bool(trees) and any(all(each.is_harmless for each in found) for found in others)


def accept_machine(document: Document, facts: Mapping[str, NodeFacts], node: str, fingerprints: list[str]) -> str:
    """Store a node's present state as the baseline of the listed primitives. Return an error message, or ""."""
    machine = _ask_machine(document, node, replace(_machine_question(facts), packages=[], accepted=fingerprints))
    return "it runs release 1.2" if machine is None else machine.not_checked


def _ask_machine(document: Document, node: str, question: MachineQuestion) -> Machine | None:
    try:
        output = inspect_node(document, node, MACHINE_TOPIC, msgspec.json.encode(question))
    except ClientError:
        return Machine(not_checked=f"{node} did not answer")
    if output.code == exit_codes.UNAVAILABLE:
        return None
    return Machine(not_checked=f"{node} did not answer") if output.code else _decoded(Machine, output.out)


def _ask(
    document: Document, question: Question, decode: Callable[[bytes], Examined], node: str
) -> dict[Item, Examined]:
    found: dict[Item, Examined] = {}
    for _ in range(_ROUNDS_MAX):
        if not (items := question.items[len(found) :][:_ITEMS_PER_ROUND]):
            break
        try:
            output = inspect_node(document, node, TOPIC, msgspec.json.encode(replace(question, items=items)))
        except ClientError:
            break
        found |= zip(items, map(decode, output.out.split(b"\n")[:-1]), strict=False)
        if output.code:
            break
    return found


def _decoded[Answer: (Examined, Machine)](kind: type[Answer], line: bytes) -> Answer:
    try:
        data = zlib.decompressobj().decompress(base64.b64decode(line), _DECODED_BYTES_MAX)
        return msgspec.msgpack.decode(data, type=kind)
    except ValueError, zlib.error, msgspec.MsgspecError, RecursionError:
        return kind(not_checked="the node's answer is invalid")
