"""Generates ha.cf and authkeys for a new cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from heartbeat.config.initial_timeouts import PATIENT, InitialTimeouts
from heartbeat.config.links import UDP_PORT_DEFAULT
from manage.nodes.joining.messages import Interface

_TIMES = """\
keepalive {keepalive}ms
warntime {warntime}ms
deadtime {deadtime}
initdead {initdead}
"""
_WAIT_FOR_PEER = (
    "# In a two-node cluster, a starting node runs no resources until it has seen its peer.",
    "wait_for_all two",
)
_WAIT_FOR_ALL = (
    "# Wait for all nodes at startup, so that reinstalled machines cannot form a second cluster.",
    "wait_for_all on",
)
_ON_COROSYNC = """\
# Nodes, links, timeouts and quorum are configured in /etc/corosync/corosync.conf.
engine corosync
# A starting cluster waits this many seconds for missing nodes.
initdead {initdead}
"""


def ha_cf(
    node: str,
    links: Sequence[Interface],
    port: int = UDP_PORT_DEFAULT,
    *,
    timeouts: InitialTimeouts = PATIENT,
    writer: str = "crm cluster init",
    all_nodes: Mapping[str, Sequence[str]] | None = None,
) -> str:
    """Return the ha.cf of a new cluster.

    By default it lists only `node`. If `all_nodes` is given, it lists each of those nodes with its address on each
    link.
    """
    nodes = all_nodes or {node: [link.address for link in links]}
    lines = [f"# Written by '{writer}'. Run 'heartbeat check' after editing this file."]
    times = _TIMES.format(
        keepalive=timeouts.keepalive_ms,
        warntime=timeouts.warntime_ms,
        deadtime=timeouts.deadtime_ms // 1000,
        initdead=timeouts.native_initdead_ms // 1000,
    )
    lines += [*times.splitlines(), *(_WAIT_FOR_ALL if all_nodes else _WAIT_FOR_PEER)]
    if port != UDP_PORT_DEFAULT:
        lines.append(f"udpport {port}")
    lines += [f"ucast {link.device} {its[index]}" for index, link in enumerate(links) for its in nodes.values()]
    return "\n".join([*lines, "auto_failback on", *(f"node {name}" for name in nodes), ""])


def ha_cf_on_corosync(timeouts: InitialTimeouts = PATIENT, writer: str = "crm cluster init") -> str:
    """Return the ha.cf of a new cluster that uses Corosync."""
    settings = _ON_COROSYNC.format(initdead=timeouts.initdead_ms // 1000)
    return f"# Written by '{writer}'. Run 'heartbeat check' after editing this file.\n{settings}"


def authkeys(secret: bytes) -> str:
    """Return an authkeys file that uses the random bytes `secret` as the cluster key."""
    assert len(secret) >= 32, "the key must have at least 256 bits"
    return f"auth 1\n1 aes256-gcm {secret.hex()}\n"
