"""Finds out why this member cannot connect to a remote node: a stopped daemon, a firewall or a dead machine."""

from __future__ import annotations

import socket

from cib.configuration import MachineAddress
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, Finding
from manage.installation.system.system_files import REMOTE
from ocf.lib import icmp

_CONNECT_S = 2.0
_PINGS = icmp.EchoSchedule(attempts=2, interval_s=0.2, timeout_s=1.0)


def about_port(node: str, address: MachineAddress) -> Finding | None:
    """Test the TCP port of a disconnected remote node, and return a finding if it is closed or blocked.

    Otherwise return None. In the finding's text, `{}` is a placeholder for the local node's name.
    """
    try:
        socket.create_connection((address.host, address.port), _CONNECT_S).close()
    except ConnectionRefusedError:
        return Finding.of(
            RISK,
            "surroundings.remote-port-closed",
            f"{node} is up, but refuses connections to port {address.port} from {{}}",
            f"{REMOTE} is stopped or disabled, or a firewall rejects the port",
            remedy=advise(
                "Start the remote node daemon, now and at every boot", "systemctl enable --now", REMOTE, on=node
            ),
            node=node,
        )
    except socket.gaierror, UnicodeError, OverflowError:
        return None  # the failed connection already reports an unusable address
    except OSError:
        if _answers_ping(address.host):
            return Finding.of(
                RISK,
                "surroundings.remote-port-blocked",
                f"{node} answers ping from {{}}, but not on port {address.port}",
                "a firewall probably blocks the port",
                remedy=advise(
                    f"Open TCP port {address.port} for all members, then retry", "crm resource cleanup", node
                ),
                node=node,
            )
    return None


def _answers_ping(host: str) -> bool:
    try:
        family, _, _, _, address = socket.getaddrinfo(host, None, type=socket.SOCK_DGRAM)[0]
        return bool(icmp.ping_targets([icmp.Target(family, address)], _PINGS))  # type: ignore[arg-type]
    except OSError:
        return False
