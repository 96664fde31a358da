"""Checks that the nodes really provide the watchdog fencing that the configuration relies on. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from cib.configuration import cluster_options, voters
from cib.document import Document
from crmd.messages import NodeFiles
from crmd.recorded.fencer_adapter import devices_of
from heartbeat.file_changes import WatchdogNow
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.suggested_fix import advise
from manage.configuration.checks.fencing_check import unreached_nodes
from manage.health.findings.health_finding import RISK, UNSEEN, Finding
from stonith.device import is_same_node

WATCHDOG_NEEDS_THREE = "watchdog fencing has no effect with fewer than three nodes: add nodes or a fence device"


def relied_on(document: Document, members: Sequence[NodeFiles]) -> dict[str, WatchdogNow | None]:
    """Return the watchdog state of each member for which watchdog fencing is configured, keyed by node name.

    The value is None for a node that does not report its state.
    """
    options = cluster_options(document)
    if not (options.stonith_enabled and options.watchdog_timeout_ms):
        return {}
    hosts = devices_of(document, concurrent=True, watchdog_ms=options.watchdog_timeout_ms).watchdog_hosts
    return {
        member.node: member.taken.now.watchdog if member.taken.now else None
        for member in members
        if hosts is None or any(is_same_node(host, member.node) for host in hosts)
    }


def check_fencing_watchdogs(document: Document, members: Sequence[NodeFiles]) -> Iterator[Finding]:
    """Yield a health finding for each node that relies on watchdog fencing but whose watchdog is not known to
    be armed.
    """
    options = cluster_options(document)
    if not members and options.stonith_enabled and options.watchdog_timeout_ms:
        yield Finding.of(UNSEEN, "fencing.watchdog-unknown", "the nodes did not report their watchdogs")
    for node, watchdog in relied_on(document, members).items():
        if watchdog is None:
            yield Finding.of(UNSEEN, "fencing.watchdog-unknown", f"{node} did not report its watchdog", node=node)
            continue
        if not watchdog.is_wanted or watchdog.is_promised:
            continue
        if not watchdog.timeout_ms:
            cause = "it has no working watchdog"
            advice = advise("Check the device and the 'watchdog' line in ha.cf", "heartbeat check", on=node)
        elif watchdog.timeout_ms < watchdog.needed_ms:
            cause = f"its watchdog timeout is {watchdog.timeout_ms}ms, but {watchdog.needed_ms}ms is required"
            advice = advise("Shorten the deadtime, or use a watchdog that supports the required timeout")
        else:
            cause = "the node is still waiting to hear from a majority of the cluster nodes"
            advice = advise("Check its links", "heartbeat status", on=node)
        summary = f"watchdog fencing does not work for {node}"
        yield Finding.of(RISK, "fencing.watchdog-unarmed", summary, cause, remedy=advice, node=node)


def watchdog_problems(document: Document, members: Sequence[NodeFiles]) -> Iterator[str]:
    """Yield one sentence for each member whose watchdog cannot fence it."""
    return (each.text for each in check_fencing_watchdogs(document, members) if each.level == RISK)


def refuse_loss_of_fencing(document: Document, leaving: Collection[str]) -> None:
    """Raise Failure if removing the nodes `leaving` would leave the cluster without fencing.

    This happens if too few nodes remain for watchdog fencing and no fence device can be used instead.
    """
    options = cluster_options(document)
    fencing = devices_of(document, concurrent=True, watchdog_ms=options.watchdog_timeout_ms)
    members = list(voters(document))
    staying = [name for name in members if name not in leaving]
    lost = set(unreached_nodes(fencing, staying, staying)) - set(unreached_nodes(fencing, members, staying))
    if options.stonith_enabled and lost and len(staying) > 1:
        text = f"{', '.join(sorted(lost))} could no longer be fenced: watchdog fencing needs at least three nodes"
        advice = "  Nothing was changed. Configure a fencing device first, or use -F to remove the node anyway."
        raise Failure(exit_codes.UNSAFE, text, (advice,))
