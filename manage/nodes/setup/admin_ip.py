"""Checks the address of a new virtual IP for administration."""

from __future__ import annotations

from heartbeat.ip_addresses import parsed
from ipc.system.node_name import local_node_name
from manage.nodes.joining.host_facts import interfaces, is_this_machine
from manage.nodes.remote_execution.run_on_nodes import run_on
from manage.procedures.procedure import ProcedureContext, ProcedureError

RESOURCE = "admin-ip"
_PING_S = 10.0


def require_unused(context: ProcedureContext, word: str) -> None:
    """Raise ProcedureError if the address is invalid or in use."""
    address = parsed(word)
    if address is None or address.is_multicast or address.is_unspecified:
        raise ProcedureError(f"-A '{word}': expected an unused IPv4 or IPv6 address")
    if is_this_machine(word):
        raise ProcedureError(f"-A '{word}': this machine already has that address: choose an unused address")
    if not any(address in each.network for each in interfaces()):
        context.warning(f"{word} is not in a local network: {RESOURCE} may need the parameters nic and cidr_netmask")
        return
    (ping,) = run_on([local_node_name()], ["ping", "-c1", "-W1", str(address)], _PING_S)
    if not ping.reached:
        context.warning(f"cannot check whether {word} is in use: {ping.err}")
    elif ping.code == 0:
        raise ProcedureError(f"-A '{word}': another machine responds at that address: choose an unused address")
