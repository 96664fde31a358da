"""Builds the status notices that warn about a risky configuration or explain why the cluster is waiting.

Released tools recognise notices by the phrases "no quorum" and "Fencing is off", so those must stay.
"""

from __future__ import annotations

from cib.configuration import ClusterOptions
from heartbeat.messages import ClusterSettings, Quorum
from ipc.notice import Notices, Topic


def sentences(
    options: ClusterOptions,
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
        add("controller-awaited", f"Waiting for the controller of {', '.join(waiting)}.")
    without_vote = [name for name in members if name not in voters] if voters else []
    if without_vote:
        add(
            "no-vote",
            f"{', '.join(without_vote)} takes part without a vote and runs nothing: "
            f"'crm node add {' '.join(without_vote)}' gives it one.",
        )
    if not quorum.quorate and votes:
        add(
            "no-quorum",
            f"This partition has {quorum.votes} of {quorum.expected} votes and no quorum: "
            f"no-quorum-policy={options.no_quorum_policy} applies.",
        )
    if quorum.why:
        add("quorum-basis", f"{quorum.why}.")
    if not options.stonith_enabled:
        add(
            "fencing-disabled",
            f"Fencing is off: a node counts as down {cluster.deadtime_ms} ms after it was last heard"
            + (f" and {cluster.stop_grace_ms} ms of stop-grace" if cluster.stop_grace_ms else "")
            + ", and if it is alive after all, its resources run twice and shared data may be destroyed.",
        )
        if not cluster.stop_grace_ms:
            add(
                "no-stop-grace",
                "A node that stood still or was cut off for longer than deadtime goes on running its resources until "
                "it notices: 'stop-grace' in ha.cf makes the others wait, and only fencing makes sure.",
            )
        if votes == 2 and not cluster.arbiter:
            add(
                "two-nodes-unfenced",
                "With two nodes and no fencing, both sides of a broken network go on by themselves, "
                "and which one should have stopped cannot be known.",
            )
    if quorum.quorate and not quorum.config_writes:
        add("read-only", "The other nodes have not been seen: configuration is written only with --force.")
    return notices


def failed_stops(nodes: tuple[str, ...], *, fencing: bool) -> tuple[str, ...]:
    """Return a warning for each lost node that could not stop its resources and will not be fenced."""
    return tuple(
        f"Resources may be running twice: heartbeat died on {node}, and not all resources there could be stopped. "
        f"Stop them by hand or power off {node}, then run 'stonith_admin --confirm={node}'."
        for node in nodes
        if not fencing
    )
