"""Asks the nodes to inspect themselves, and merges their answers. `local_inspection` has the checks."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

import msgspec

from cib.document import Document
from crmd.client import ClientError
from ipc.text.control_characters import printable
from ipc.transport.safe_decoding import from_json
from manage.cib_backend import Backend
from manage.common.suggested_fix import advise
from manage.health.failover_readiness.node_facts import NodeFacts, Scope
from manage.health.findings.health_finding import RISK, UNSEEN, WRONG, Finding
from manage.health.node_checks.observation import CANNOT_START, Observation
from manage.nodes.remote_execution.node_inspection import inspect_node
from manage.nodes.remote_execution.remote_node_requests import joined_machines
from manage.nodes.remote_execution.run_on_nodes import map_nodes
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.working_set.nodes import is_connecting
lazy from manage.health.node_checks.cluster_directories import ALSO_REPORTED_BY_DAEMON
lazy from manage.nodes.joining.join_checks import about_resolving
lazy from manage.state.status.stopped_resources import listed

_NOT_RUN = "surroundings.not-run"
_ON = "on {}: "


class Inspection(NamedTuple):
    """The combined results of all nodes."""

    findings: list[Finding]
    failover: dict[str, NodeFacts]
    cannot_rejoin: set[str]
    remote_versions: dict[str, str]
    """The version of each remote or guest node that has answered."""


def inspect_nodes(backend: Backend, told: Sequence[Finding]) -> Inspection:
    """Run the node-level health checks on all members and all connected remote and guest nodes.

    Identical findings from several nodes are merged. `told` holds the problems that were already reported, which are
    left out.
    """
    document = backend.parsed()
    members = backend.client().state().members
    names = inspectable_nodes(document, members)
    sights = map_nodes(partial(_ask, document), names)
    merged: dict[bytes, tuple[Finding, list[str]]] = {}
    versions = _reported_versions({name: seen for name, seen in sights.items() if name not in members})
    result = Inspection([], _failover_facts(sights), set(), versions)
    for name, seen in sights.items():
        for finding in (sight.finding for sight in seen if sight.finding is not None):
            if finding.code == CANNOT_START:
                result.cannot_rejoin.add(name)
            checked = finding if name in members else from_machine(finding, name)
            if not _is_reported(checked, name, told):
                merged.setdefault(msgspec.json.encode(checked), (checked, []))[1].append(name)
    result.findings.extend(_with_nodes(*each) for each in merged.values())
    result.findings.extend(_wrong_hosts_entries({name: sights[name] for name in members}))
    return result


def inspectable_nodes(document: Document, members: Sequence[str]) -> list[str]:
    """Return the members, and the connected remote and guest nodes."""
    cluster = read_cluster(unpack(document, process_zone()), int(time.time()))
    online = {node.name for node in cluster.nodes if node.online and not is_connecting(node)}
    return [*members, *(each.name for each in joined_machines(document) if each.name in online)]


def inspect_for_failover(
    document: Document, nodes: Sequence[str], scope: Scope
) -> tuple[dict[str, NodeFacts], dict[str, str]]:
    """Run only the failover checks on nodes. Return the results, and the error of each node that did not finish."""
    ask = partial(_ask, document, question=msgspec.json.encode(scope))
    observations = map_nodes(ask, nodes)
    findings = ((name, each.finding) for name, seen in observations.items() for each in seen if each.finding)
    return _failover_facts(observations), {name: each.cause for name, each in findings if each.code == _NOT_RUN}


def _failover_facts(observations: dict[str, list[Observation]]) -> dict[str, NodeFacts]:
    facts: dict[str, NodeFacts] = {}
    for name, seen in observations.items():
        for part in (each.failover for each in seen if each.failover is not None):
            facts.setdefault(name, NodeFacts()).add(part)
    return facts


def _is_reported(finding: Finding, node: str, told: Sequence[Finding]) -> bool:
    if finding.code in ALSO_REPORTED_BY_DAEMON:
        return any((each.code, each.node) == ("machines.disk", node) for each in told)
    if finding.code == CANNOT_START:
        return any((each.node, each.cause) == (node, finding.cause) for each in told)
    return "report" in finding.facts and any(finding.facts == each.facts for each in told)


def from_machine(finding: Finding, node: str) -> Finding:
    """Sanitise a health finding received from a remote or guest node.

    Such a node may suggest a command to run on itself, but never one to run on a cluster member.
    """
    way = finding.remedy
    if way is not None:
        command = map(printable, (way.action, *way.arguments)) if way.on == node else ()
        way = advise(printable(way.instruction), *command, on=node, risk=printable(way.risk))
    return Finding.of(
        finding.level if finding.level in (WRONG, RISK) else UNSEEN,
        f"surroundings.{printable(finding.code).partition('.')[2]}",
        printable(finding.summary if "{}" in finding.summary else _ON + finding.summary),
        printable(finding.cause),
        remedy=way,
        resources=finding.resources,
    )


def _with_nodes(finding: Finding, nodes: list[str]) -> Finding:
    """Return the finding with the names of `nodes` in place of its `{}` placeholder."""
    text, summary = (each.replace("{}", listed(nodes), 1) for each in (finding.text, finding.summary))
    return msgspec.structs.replace(finding, text=text, summary=summary, facts={**finding.facts, "nodes": tuple(nodes)})


def versions_by_node(document: Document, nodes: Sequence[str]) -> dict[str, str]:
    """Ask nodes for the version that they run. Nodes that do not answer are omitted."""
    return _reported_versions(map_nodes(partial(_ask, document), nodes))


def _reported_versions(observations: dict[str, list[Observation]]) -> dict[str, str]:
    return {name: each.version for name, seen in observations.items() for each in seen if each.own}


def addresses_by_node(document: Document, nodes: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """Ask nodes for all their IP addresses. Nodes that do not report any are omitted."""
    return _reported_addresses(map_nodes(partial(_ask, document), nodes))


def _reported_addresses(observations: dict[str, list[Observation]]) -> dict[str, tuple[str, ...]]:
    return {node: each.own for node, seen in observations.items() for each in seen if each.own}


def _ask(document: Document, node: str, question: bytes = b"") -> list[Observation]:
    try:
        output = inspect_node(document, node, question=question)
    except ClientError as error:
        return [_not_checked(error.text)]
    seen = []
    for line in output.out.splitlines():
        with suppress(msgspec.MsgspecError):
            seen.append(from_json(line, Observation))
    why = (output.err.decode(errors="replace").strip().splitlines() or ["timed out"])[-1]
    return [*seen, _not_checked(why)] if output.code else seen


def _not_checked(why: str) -> Observation:
    summary = "the check of systemd units, addresses and disks on {} did not complete"
    return Observation(Finding.of(UNSEEN, _NOT_RUN, summary, why))


def _wrong_hosts_entries(sights: dict[str, list[Observation]]) -> Iterator[Finding]:
    own = _reported_addresses(sights)
    for member, seen in sights.items():
        for name, address in (each for sight in seen for each in sight.names.items()):
            for found in about_resolving(member, name, [address], own.get(name, ())):
                way = advise(f"Correct the address of {name} in /etc/hosts on {member}")
                yield Finding.of(
                    RISK, "surroundings.hosts-file", found.text, remedy=way, facts={"id": name, "nodes": (member,)}
                )
