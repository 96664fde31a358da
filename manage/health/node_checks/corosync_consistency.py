"""Compares the Corosync configuration and state that the nodes report. It performs no I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from msgspec.structs import replace

from heartbeat.file_changes import CorosyncSnapshot
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, WRONG, Finding
from manage.stack.corosync.config_rollout import ENCRYPTION_PATHS, NAME_PATH

Rings = Mapping[str, CorosyncSnapshot]
"""The Corosync state of each node."""


def about_files(rings: Rings) -> Iterator[Finding]:
    """Report a corosync.conf or key file that is unreadable, differs between nodes or has unapplied changes."""
    for node, ring in rings.items():
        if ring.trouble:
            summary = f"Corosync's files on {node} cannot be used"
            finding = Finding.of(WRONG, "machines.corosync-unreadable", summary, ring.trouble, node=node)
            yield replace(finding, text=f"{node}: {ring.trouble}")
    keys = _differing_groups(rings, lambda ring: ring.key if ring.is_encrypted else b"")
    if odd := _differing_groups(rings, lambda ring: ring.conf):
        advice = advise(
            "On a node whose corosync.conf is correct, copy the file to the other nodes", "crm corosync push"
        )
        yield Finding.of(WRONG, "machines.corosync-differs", f"corosync.conf differs between {odd}", remedy=advice)
    elif late := {node: ring.not_in_force for node, ring in rings.items() if ring.not_in_force}:
        paths = ", ".join(dict.fromkeys(path for each in late.values() for path in each))
        summary = f"corosync.conf has changes that are not applied on {', '.join(late)}"
        advice = advise("Apply the settings that need no restart", "crm corosync reload")
        if keys:
            advice = advise("Do not reload Corosync before the key files match")
        elif any(path.startswith((*ENCRYPTION_PATHS, NAME_PATH)) for each in late.values() for path in each):
            risk = "A reload cannot apply this safely, and a restart outside maintenance mode stops all services."
            instruction = "Restart all nodes, with 'crm maintenance on' before and 'crm maintenance off' afterwards"
            advice = advise(instruction, "crm cluster restart", "--all", risk=risk)
        yield Finding.of(RISK, "machines.corosync-pending", summary, paths, remedy=advice)
    if keys:
        summary, cause = f"Corosync's key file differs between {keys}", "a restarted node may be unable to rejoin"
        advice = advise("Give all nodes a new Corosync key", "crm cluster rotate-key")
        yield Finding.of(WRONG, "machines.corosync-keys-differ", summary, cause, remedy=advice)


def about_encryption(rings: Rings) -> Iterator[Finding]:
    """Report unencrypted Corosync traffic."""
    if not all(ring.is_encrypted for ring in rings.values()):
        cause = "anyone on the cluster network can read the configuration, including its passwords"
        advice = advise("If the transport is knet, enable encryption", "crm cluster rotate-key")
        yield Finding.of(
            RISK, "machines.corosync-unencrypted", "Corosync traffic is not encrypted", cause, remedy=advice
        )


def about_members(rings: Rings, members: set[str]) -> Iterator[Finding]:
    """Report nodes that run Corosync without Pacekeeper."""
    for name in sorted({name for ring in rings.values() for name in ring.ring} - members):
        summary, cause = (
            f"Corosync is running without Pacekeeper on {name}",
            ("the node counts towards quorum but cannot run resources"),
        )
        advice = advise("Start the cluster software", "crm cluster start", on=name)
        yield Finding.of(RISK, "machines.corosync-alone", summary, cause, remedy=advice, node=name)


def about_device(rings: Rings) -> Iterator[Finding]:
    """Report a quorum device that is not voting, since a node failure may then cause loss of quorum."""
    if stopped := [node for node, ring in rings.items() if ring.device == "stopped"]:
        summary = f"corosync-qdevice is not running on {', '.join(stopped)}"
        advice = advise("Start corosync-qdevice", "crm cluster start", on=", ".join(stopped))
        yield Finding.of(
            WRONG,
            "machines.qdevice-stopped",
            summary,
            "the quorum device's vote is not counted on those nodes",
            remedy=advice,
        )
    if without := [node for node, ring in rings.items() if ring.device == "withholds"]:
        summary = f"the quorum device is unreachable from {', '.join(without)}, or withholds its vote"
        advice = advise("Check that corosync-qnetd is running and reachable", "crm corosync status", "qdevice")
        cause = "the loss of a node may stop all services"
        yield Finding.of(WRONG, "machines.qdevice-no-vote", summary, cause, remedy=advice)


def _differing_groups(rings: Rings, mark_of: Callable[[CorosyncSnapshot], bytes]) -> str:
    """Describe which nodes have identical Corosync files, or return "" if all do.

    Files are compared by the digest that `mark_of` returns. Nodes with identical files are joined by commas, and the
    groups by "and". Thus `n1, n2 and n3` means that n3 differs from n1 and n2.
    """
    groups: dict[bytes, list[str]] = {}
    for node, ring in rings.items():
        if not ring.trouble:
            groups.setdefault(mark_of(ring), []).append(node)
    return " and ".join(", ".join(nodes) for nodes in groups.values()) if len(groups) > 1 else ""
