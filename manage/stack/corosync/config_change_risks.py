"""Predicts whether a new corosync.conf would cost the cluster a member, its quorum or its fencing. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Literal

from msgspec import Struct

from heartbeat.config.corosync_conf import Section
from heartbeat.corosync.quorum_settings import PROVIDER, QuorumSettings, read_quorum
from heartbeat.corosync.timeouts import TOKEN_MS_DEFAULT, Timeouts, default_consensus_ms, read_timeouts
from heartbeat.file_changes import CorosyncSnapshot, WatchdogNow


class Risk(Struct, frozen=True):
    """One reason to refuse a change to corosync.conf."""

    kind: Literal["startup", "membership", "quorum", "timing", "fencing"]
    text: str


class RunningCluster(Struct, frozen=True):
    """The state of the running cluster against which a corosync.conf change is checked.

    The mappings are keyed by node name.
    """

    rings: Mapping[str, CorosyncSnapshot]
    node_ids: Mapping[str, int]
    """The node list that Corosync is using, including offline nodes."""
    watchdogs: Mapping[str, WatchdogNow | None]
    """The members that rely on watchdog fencing. None for a member that did not report its state."""


def file_risks(root: Section) -> Iterator[Risk]:
    """Yield the risks in a parsed corosync.conf that do not depend on the state of the cluster. Raises BadConf."""
    quorum, timeouts = read_quorum(root), read_timeouts(root)
    yield from (Risk("startup", f"Corosync would not start: {error}") for error in quorum.startup_errors)
    if root.get("quorum.provider") != PROVIDER:
        yield Risk("startup", f"Pacekeeper would not start: quorum.provider must be {PROVIDER}")
    if quorum.hazard:
        yield Risk("quorum", quorum.hazard)
    if timeouts.consensus_ms < default_consensus_ms(timeouts.token_ms):
        text = (
            "totem.consensus is less than 1.2 times the token timeout, so Corosync may exclude healthy "
            "nodes when it forms a new membership"
        )
        yield Risk("timing", f"{text}: raise or remove totem.consensus first")


def reload_risks(root: Section, cluster: RunningCluster) -> Iterator[Risk]:
    """Yield the risks of loading this file into the running cluster. Raises BadConf."""
    quorum, timeouts = read_quorum(root), read_timeouts(root)
    yield from _lost_members(quorum, cluster)
    for node, ring in cluster.rings.items():
        yield from _lost_quorum(quorum, ring, [name for name in cluster.node_ids if name not in cluster.rings])
        # Removing a node shortens the token timeout too, but only by that node's share.
        if timeouts.token_ms < min(ring.token_ms, TOKEN_MS_DEFAULT) and len(quorum.nodes) >= len(cluster.node_ids):
            text = (
                f"a node that stalls for {timeouts.token_ms}ms would be declared lost, and reset if fencing is enabled"
            )
            yield Risk("timing", text)
        if (watchdog := cluster.watchdogs.get(node)) is not None:
            yield from _lost_fencing(node, timeouts, watchdog)


def _lost_members(quorum: QuorumSettings, cluster: RunningCluster) -> Iterator[Risk]:
    ids = {node.name: node.id for node in quorum.nodes}
    for name in cluster.rings:
        if name not in ids:
            text = f"{name} is online but missing from the node list, and would drop out of the cluster"
            yield Risk("membership", f"{text}: use 'crm cluster remove {name}'")
        elif ids[name] and ids[name] != cluster.node_ids.get(name, ids[name]):
            yield Risk("membership", f"{name} is online and would be lost if its nodeid changed: stop it first")


def _lost_quorum(quorum: QuorumSettings, ring: CorosyncSnapshot, offline: list[str]) -> Iterator[Risk]:
    votes = quorum.votes_of(ring.ring, with_device=ring.device == "votes")
    # A shortfall that exists already is not caused by this change. A tie breaker may be making up for it.
    if quorum.votes_needed - votes > max(0, ring.needed - ring.votes):
        text = f"the members would have no quorum with the new list ({votes} of {quorum.votes_needed} required votes)"
        way = (
            (f"start {', '.join(offline)} first, or remove the nodes that no longer exist")
            if offline
            else "check the votes in corosync.conf"
        )
        yield Risk("quorum", f"{text}, and would stop all services: {way}")
    if quorum.device and ring.startup_options and not quorum.startup_errors:
        text = (
            f"Corosync still runs with {', '.join(ring.startup_options)}, which cannot be combined with a quorum device"
        )
        yield Risk(
            "quorum",
            f"{text}: run 'crm cluster restart --all' first, which stops all services unless maintenance mode is on",
        )


def _lost_fencing(node: str, new: Timeouts, watchdog: WatchdogNow) -> Iterator[Risk]:
    text = f"watchdog fencing of {node} would stop working: it needs a timeout of {new.watchdog_ms // 1000}s"
    if watchdog.is_promised and 0 < watchdog.longest_ms < new.watchdog_ms:
        limit = f"the limit is {watchdog.longest_ms // 1000}s"
        yield Risk(
            "fencing",
            f"{text}, but {limit}. Use shorter Corosync timeouts. If a node is unclean, fence it first, "
            "because the watchdog timeout cannot be raised until then",
        )
