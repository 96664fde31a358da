"""Generates ha.cf and authkeys for a new cluster."""

from __future__ import annotations

from collections.abc import Sequence

from heartbeat.config.links import UDP_PORT_DEFAULT
from host.joining.messages import Interface

DEADTIME_S = 3
_TIMES = """\
# A node that says nothing for deadtime is lost. On a network that pauses for longer, raise it (keepalive: a sixth).
keepalive {keepalive}ms
warntime {warntime}ms
deadtime {deadtime}
# How long a node that boots alone waits for the others,
initdead {initdead}
# and of two nodes one that starts serves only once it has met the other.
wait_for_all two
"""
_ON_COROSYNC = """\
# Nodes, links, times and quorum stand in /etc/corosync/corosync.conf.
engine corosync
# How long a node is waited for on which only Corosync runs yet.
initdead 30
"""


def ha_cf(
    node: str,
    links: Sequence[Interface],
    port: int = UDP_PORT_DEFAULT,
    *,
    deadtime_s: int = DEADTIME_S,
    writer: str = "crm cluster init",
) -> str:
    """Return the ha.cf of a new cluster with one node."""
    lines = [f"# Written by '{writer}'. Run 'heartbeat check' after editing this file."]
    times = _TIMES.format(
        keepalive=deadtime_s * 1000 // 6,
        warntime=deadtime_s * 500,
        deadtime=deadtime_s,
        initdead=max(30, 2 * deadtime_s),
    )
    lines += times.splitlines()
    if port != UDP_PORT_DEFAULT:
        lines.append(f"udpport {port}")
    lines += [f"ucast {link.device} {link.address}" for link in links]
    return "\n".join([*lines, "auto_failback on", f"node {node}", ""])


def ha_cf_on_corosync() -> str:
    """Return the ha.cf of a new cluster that uses Corosync."""
    return f"# Written by 'crm cluster init'. Run 'heartbeat check' after editing this file.\n{_ON_COROSYNC}"


def authkeys(secret: bytes) -> str:
    """Return an authkeys file that uses the random bytes `secret` as the cluster key."""
    assert len(secret) >= 32, "the key must have at least 256 bits"
    return f"auth 1\n1 aes256-gcm {secret.hex()}\n"
