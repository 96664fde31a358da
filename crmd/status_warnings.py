"""Builds the status notices that warn about a risky configuration or explain why the cluster is waiting."""

from __future__ import annotations

from collections.abc import Container, Iterable

from cib.configuration import ClusterOptions, NoQuorumPolicy
from heartbeat.messages import BarredDevice, ClusterSettings, NodesAwaited, Quorum
from ipc.status_notices import CIB_EDIT, STARTUP_WAIT, Notices, Topic
from stonith.device_bars import describe_bar

PENDING_EDITS = "#cib-xml-edits"
"""The private attribute with the number of a node's pending edits of cib.xml."""


def cluster_notices(
    options: ClusterOptions,
    quorum_policy: NoQuorumPolicy,
    cluster: ClusterSettings,
    quorum: Quorum,
    voters: tuple[str, ...],
    members: tuple[str, ...],
    waiting: tuple[str, ...],
    from_policy_engine: Notices,
) -> Notices:
    """Return the notices that `crm_mon` and the log show, most urgent first."""
    votes = len(voters)
    notices = dict(from_policy_engine)

    def add(code: str, text: str) -> None:
        notices[text] = Topic(code)

    if waiting:
        add("controller-awaited", f"Waiting for the controller of {', '.join(waiting)} to respond.")
    without_vote = sorted(set(members).difference(voters)) if voters else []
    if without_vote:
        add(
            "no-vote",
            f"Members without a vote cannot run resources: {', '.join(without_vote)}. To add them to the "
            f"cluster, run 'crm node add {' '.join(without_vote)}'.",
        )
    if not quorum.quorate and votes:
        add(
            "no-quorum",
            f"This partition has {quorum.votes} of {quorum.expected} votes and no quorum: "
            f"no-quorum-policy={quorum_policy} applies.",
        )
    if quorum.why:
        add("quorum-basis", f"{quorum.why}.")
    if not options.stonith_enabled:
        add(
            "fencing-disabled",
            f"Fencing is off: a node is assumed to be down {cluster.deadtime_ms} ms after its last heartbeat"
            + (f", plus {cluster.stop_grace_ms} ms of stop-grace" if cluster.stop_grace_ms else "")
            + ". If the node is still alive, its resources run twice (split brain), which can destroy shared data.",
        )
        if votes == 2 and not cluster.arbiter:
            add(
                "two-nodes-unfenced",
                "With two nodes and no fencing, a network failure causes split brain: each node assumes "
                "that the other is down and runs all resources.",
            )
    if quorum.quorate and not quorum.config_writes:
        add(
            "read-only",
            "The configuration is read-only because an absent node may have a newer one. Use --force "
            "to change it anyway.",
        )
    return notices


def startup_notices(wait: NodesAwaited, quorum: Quorum) -> Notices:
    """Return the notice that a starting cluster is waiting for missing nodes, if it is."""
    if quorum.quorate or not wait.nodes:
        return {}
    return {f"The cluster is {wait.text}.": Topic(STARTUP_WAIT, wait.nodes)}


def bar_notices(bars: Iterable[BarredDevice], sbd_devices: Container[str] = ()) -> Notices:
    """Return a notice for each fence device that would confirm the fencing of a node that keeps running."""
    advice = "Correct the device or its parameters, and then run 'crm cluster fence-test'."
    reasons = {(name, target): describe_bar(name, target, is_sbd=name in sbd_devices) for name, target, _ in bars}
    return {f"The fence device {text}. {advice}": Topic("fence-device-barred", bar) for bar, text in reasons.items()}


def edit_notices(nodes: Iterable[str]) -> Notices:
    """Return a notice for each node that has a pending edit of cib.xml."""
    text = "cib.xml was edited on {0}, but the edit is not applied. To review it, run 'crm cib apply-edit' on {0}."
    return {text.format(node): Topic(CIB_EDIT, (node,)) for node in sorted(nodes)}


def failed_stops(nodes: tuple[str, ...], *, fencing: bool) -> tuple[str, ...]:
    """Return a warning for each lost node that could not stop its resources and will not be fenced."""
    return tuple(
        f"Failover is blocked: heartbeat died on {node}, and not all resources there could be stopped. "
        f"Stop them by hand or power off {node}, then run 'stonith_admin --confirm={node}'."
        for node in nodes
        if not fencing
    )
