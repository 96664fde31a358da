"""Report machines that have the cluster's key but are not admitted under their node name."""

from collections.abc import Sequence

from crmd.messages import NodeFiles
from heartbeat.file_changes import RefusedSender
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import WRONG, Finding


def denied_machines(members: Sequence[NodeFiles], missing: Sequence[str]) -> list[Finding]:
    """Return one finding for each machine that a member refuses as a copy, replacement or old state of a node."""
    senders: dict[str, RefusedSender] = {}
    # A node does not know its own address, so prefer the reports of its peers.
    for is_own in (True, False):
        for member in members:
            refused = member.taken.now.refused if member.taken.now is not None else ()
            reported = {each.node: each for each in refused if each.verdict and (each.node == member.node) == is_own}
            senders |= reported
    return [finding for each in senders.values() if (finding := _finding(each, is_missing=each.node in missing))]


def _finding(sender: RefusedSender, *, is_missing: bool) -> Finding | None:
    node, facts = sender.node, {"address": sender.address}
    if sender.verdict == "duplicate":
        advice = advise(
            f"Shut down the refused machine at {sender.address}. If it should be {node}, shut down the other machine "
            "instead, and then restart the cluster software on the refused one"
        )
        return Finding.of(WRONG, "nodes.duplicate", sender.reason, remedy=advice, node=node, facts=facts)
    if not is_missing or sender.verdict == "wait":
        return None
    if sender.verdict == "unfenced":
        instruction = "Wait for the fencing. If you have verified that the previous machine is powered off, confirm it"
        advice = advise(instruction, f"stonith_admin --confirm={node}")
    elif sender.verdict == "deadtime":
        advice = advise(f"Copy the timeouts in ha.cf from a member to {node}, and run 'heartbeat restart' on {node}")
    else:
        advice = advise(f"Wait for {node} to rejoin by itself. If it does not, check its log")
    text = f"node {node} is running, but is not admitted to the cluster"
    return Finding.of(WRONG, "nodes.refused", text, sender.reason, remedy=advice, node=node, facts=facts)
