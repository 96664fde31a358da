"""`crm cluster init -A`: add a virtual IP for administration, such as for the web console."""

from __future__ import annotations

from crmsh.levels.configuration import wizards
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from heartbeat.ip_addresses import parsed
from host.joining.host_facts import interfaces, is_this_machine
from ipc.system.node_name import local_node_name
from manage.actions.run_on_nodes import run_on
from manage.common.option_parser import REQUIRED, Option, Parsed

STAGE = "admin"
OPTIONS = (Option("admin_ip", ("-A", "--admin-ip"), value=REQUIRED),)
RESOURCE = "admin-ip"
_PING_S = 10.0


def check(session: ShellSession, options: Parsed) -> None:
    """Raise CommandError if the address is invalid or in use."""
    word = options.get("admin_ip")
    address = parsed(word)
    if address is None or address.is_multicast or address.is_unspecified:
        raise CommandError(f"-A '{word}': expected an unused IPv4 or IPv6 address")
    if is_this_machine(word):
        raise CommandError(f"-A '{word}': this machine already has that address: choose an unused address")
    if not any(address in each.network for each in interfaces()):
        session.warning(f"{word} is not in a local network: {RESOURCE} may need the parameters nic and cidr_netmask")
        return
    (ping,) = run_on([local_node_name()], ["ping", "-c1", "-W1", str(address)], _PING_S)
    if not ping.reached:
        session.warning(f"cannot check whether {word} is in use: {ping.err}")
    elif ping.code == 0:
        raise CommandError(f"-A '{word}': another machine responds at that address: choose an unused address")


def set_up(session: ShellSession, options: Parsed) -> None:
    """Configure the virtual IP."""
    if session.dry_run:
        session.info(f"{RESOURCE} would be configured with the address {options.get('admin_ip')}")
    else:
        wizards.run(session, ["virtual-ip", f"id={RESOURCE}", f"ip={options.get('admin_ip')}"])
