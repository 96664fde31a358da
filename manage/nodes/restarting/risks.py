"""Decide whether a stop or restart of members would cost membership, quorum or fencing (pure)."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from msgspec import Struct
from msgspec.structs import replace

from heartbeat.config.key_compatibility import ADVICE, key_conflicts
from heartbeat.file_changes import CorosyncSnapshot, ReloadResult
from manage.drill.quorum import Votes

_COLD_START = (
    "undo the change, or make it on all nodes and run 'crm cluster stop --all; crm cluster start --all', "
    "which interrupts all services"
)
_RING_IDENTITY = ("totem.crypto_", "totem.secauth", "totem.cluster_name", "totem.transport", "totem.config_version")
"""A starting Corosync must agree with the running ones on these settings."""


class ClusterFacts(Struct, frozen=True):
    """The state of the cluster before a stop or restart."""

    members: tuple[str, ...]
    voters: tuple[str, ...]
    needs_quorum: bool
    """The cluster has quorum, and no-quorum-policy is not `ignore`."""
    votes: Votes
    wait_for_all: bool
    on_corosync: bool = False
    trials: Mapping[str, ReloadResult] = {}
    """Each member's result of a trial reload; empty if the members could not be asked."""


def rings_in(trials: Mapping[str, ReloadResult]) -> dict[str, CorosyncSnapshot]:
    """Extract each member's Corosync state from the results of a dry-run reload, keyed by node name."""
    return {node: trial.now.ring for node, trial in trials.items() if trial.now and trial.now.ring}


def restart_risks(facts: ClusterFacts, nodes: Collection[str], *, with_corosync: bool) -> list[str]:
    """Return the reasons why it is unsafe to restart `nodes` at the same time.

    Set `with_corosync` if Corosync is restarted too, in which case all the nodes stop before any of them starts.
    """
    rings = rings_in(facts.trials)
    voting = _voting(facts)
    risks: list[str] = []
    if facts.needs_quorum and (with_corosync or not facts.on_corosync):
        risks += _quorum_risks(facts, voting, set(nodes))
    is_cold_start = with_corosync and voting <= set(nodes)
    for node in (name for name in nodes if name in facts.trials):
        trial = facts.trials[node]
        if not trial.ok and trial.now is not None:  # without `now`, the node merely did not answer
            risks += (f"{node} would fail to restart: {problem}" for problem in trial.problems)
        risks += trial.restart_risks if is_cold_start else file_risks(facts.trials, node)
        if with_corosync and node in rings:
            risks += _corosync_risks(rings, node, is_cold_start=is_cold_start)
    return risks


def stop_risk(facts: ClusterFacts, nodes: Collection[str]) -> str:
    """Return why the other members would lose quorum if `nodes` stopped, with advice, or an empty string."""
    voters, voting = facts.voters, _voting(facts)
    staying = [name for name in voters if name in voting and name not in nodes]
    if not (facts.needs_quorum and staying) or voting.isdisjoint(nodes):
        return ""
    if facts.votes.has_quorum(staying, voting, voters):
        return ""
    offline = ", ".join(name for name in voters if name not in voting)
    advice = f"start {offline} first" if offline else "stop fewer nodes at a time, or add a quorum device"
    return f"{', '.join(staying)} would lose quorum: {advice}"


def _voting(facts: ClusterFacts) -> set[str]:
    return {*facts.members, *(name for ring in rings_in(facts.trials).values() for name in ring.ring)}


def _quorum_risks(facts: ClusterFacts, voting: set[str], nodes: set[str]) -> Iterator[str]:
    voters = facts.voters
    absent = ", ".join(name for name in voters if name not in voting | nodes)
    if risk := stop_risk(facts, nodes):
        yield risk
    elif absent and (voting - nodes).isdisjoint(voters):
        returning = [name for name in voters if name in nodes]
        fresh = replace(facts.votes, shrinks=False, tie_breakers=())  # these rules keep quorum, but never grant it
        if facts.wait_for_all or not fresh.has_quorum(returning, voters, voters):
            why = " (wait_for_all)" if facts.wait_for_all else ""
            yield f"there would be no quorum after the restart{why}, and no service would run: start {absent} first"


def file_risks(trials: Mapping[str, ReloadResult], node: str) -> Iterator[str]:
    """Yield the reasons why it is unsafe to restart `node` with the ha.cf and authkeys now on its disk, while the other
    members keep running.
    """
    yield from trials[node].restart_risks
    if conflict := key_conflicts(trials).get(node):
        yield f"{conflict}: {ADVICE}"
    new = {setting.name: setting.in_file for setting in trials[node].settings}
    for peer, trial in trials.items():
        running = {setting.name: setting.in_force for setting in trial.settings}
        if peer == node or not (new and running):
            continue
        if _stream_ports(new).isdisjoint(_stream_ports(running)):
            yield f"{node} would use a different TCP port from {peer} and could not connect to it: {_COLD_START}"
        if new.get("deadtime") != running.get("deadtime"):
            yield f"{peer} would not admit {node}, whose ha.cf has a different deadtime: {_COLD_START}"


def _stream_ports(settings: Mapping[str, str]) -> set[str]:
    return set(settings["udpport" if settings["streamport"] == "none" else "streamport"].split())


def _corosync_risks(rings: Mapping[str, CorosyncSnapshot], node: str, *, is_cold_start: bool) -> Iterator[str]:
    ring = rings[node]
    if not ring.conf:
        yield f"Corosync would fail to restart on {node}: {ring.trouble}"
        return
    if ring.is_encrypted and (others := [name for name, each in rings.items() if each.conf and each.key != ring.key]):
        yield f"Corosync's key file differs between {node} and {', '.join(others)}: run 'crm cluster rotate-key'"
    changed = [path for path in ring.not_in_force if path.startswith(_RING_IDENTITY)]
    if changed and not (is_cold_start and all(each.conf == ring.conf for each in rings.values())):
        yield f"{node} could not rejoin with the changed {', '.join(changed)} in its corosync.conf: {_COLD_START}"
