"""Generate the resources of a VRRP service: virtual MAC addresses, virtual IPs, routes and routing rules."""

from __future__ import annotations

import shlex

from manage.importers.keepalived.network import Address
from manage.importers.keepalived.resource_builder import ResourceBuilder, operations
from manage.importers.keepalived.settings import Instance, virtual_mac
from manage.importers.keepalived.vrrp_groups import Router, Service
from manage.importers.proposal import NotImported, Verdict

_MONITOR_S = 5
_IP_OPTIONS = f"meta failure-timeout=60s {operations(_MONITOR_S)} tolerated-failures=1"
"""A start fails if the interface disappears before its check notices. That must not ban the node permanently.

The monitor tolerates one error, so that the check notices a disabled interface first. A restart would enable it again.
"""
_VMAC_OPTIONS = f"meta failure-timeout=15min {operations(_MONITOR_S)}"
"""Retries are rare, because each one interrupts the service if a switch drops the virtual MAC address."""
_LABEL_LETTERS = 15
_LEFT_OUT = ("peer", "home", "mngtmpaddr", "autojoin", "scope")


def members(service: Service, objects: ResourceBuilder) -> list[str]:
    """Add a service's network resources and return their IDs in start order."""
    found = [name for router in service.routers for name in _vmacs(router, objects)]
    for router in service.routers:
        by_ip = {node: {each.ip: each for each in instance.addresses} for node, instance in router.items()}
        for ip in next(iter(by_ip.values())):
            by_node = {node: _parameters(node, router[node], by_ip[node][ip], objects) for node in router}
            found.append(objects.primitive(f"ip-{ip}", "IPaddr2", by_node, _IP_OPTIONS))
    routing = {node: _routing(service.instances_on(node), objects) for node in service.nodes}
    if any(routing.values()):
        found.append(objects.primitive(f"routing-{service.name}", "routing", routing, operations(_MONITOR_S)))
    return found


def own_interfaces(instance: Instance) -> dict[str, dict[str, str]]:
    """Return the parameters of each virtual MAC (VMAC) interface of a VRRP instance, keyed by interface name."""
    made = [_vmac_for(instance, address) for address in instance.addresses]
    own = [{"nic": instance.interface, "name": instance.vmac[0], "mac": instance.vmac[1]}] if instance.vmac else []
    return {each["name"]: each for each in (*own, *made) if each}


def require_interface(node: str, name: str, objects: ResourceBuilder, ip_version: str = "") -> None:
    """Add a preflight check that a network interface exists on a node, optionally with an address.

    The check often also reveals that a keepalived.conf was assigned to the wrong node.
    """
    objects.require(node, f"test -e /sys/class/net/{shlex.quote(name)}", f"there is no interface {name}")
    if ip_version:
        test = f"ip -{ip_version} -oneline address show dev {shlex.quote(name)} | grep -q ."
        text = f"{name} has no IPv{ip_version} address, so its virtual IPs cannot start on this node"
        objects.require(node, test, text, is_advisory=True)


def _vmac_for(instance: Instance, address: Address) -> dict[str, str]:
    """Return the parameters of an address's VMAC interface, or an empty dict if it uses an existing interface."""
    nic, mac = address.options.get("dev", instance.interface), virtual_mac(instance, address)
    is_apart = "use_vmac" in address.options
    if instance.vmac and nic in (instance.interface, instance.vmac[0]):
        if not is_apart or mac == virtual_mac(instance):
            return {"nic": instance.interface, "name": instance.vmac[0], "mac": instance.vmac[1]}
        nic = instance.interface
    if not is_apart:
        return {}
    others = list(dict.fromkeys(each.options.get("dev", instance.interface) for each in instance.addresses))
    number = others.index(address.options.get("dev", instance.interface))
    return {"nic": nic, "name": f"vrrp{6 if address.is_ipv6 else 4}.{instance.router_id}.{number}", "mac": mac}


def _vmacs(router: Router, objects: ResourceBuilder) -> list[str]:
    by_node = {node: list(own_interfaces(instance).values()) for node, instance in router.items()}
    first = next(iter(router.values()))
    if len({len(each) for each in by_node.values()}) > 1:
        raise NotImported(
            (first.place, f"use_vmac of {first.name} differs between the nodes: it must be the same on all of them")
        )
    found = []
    for number, usual in enumerate(next(iter(by_node.values()))):
        parameters = {node: each[number] for node, each in by_node.items()}
        found.append(objects.primitive(f"mac-{usual['name']}", "vmac", parameters, _VMAC_OPTIONS))
        place = first.places.get("use_vmac", first.place)
        objects.note(
            Verdict.SAME,
            place,
            f"the virtual MAC address {usual['mac']} also fails over, on the interface {usual['name']}",
        )
        text = (
            "the virtual MAC interface exists only on the active node. Its resource fails to start if the "
            "network switch drops frames from the virtual MAC address"
        )
        objects.note(Verdict.DIFFERS, place, text)
    return found


def _parameters(node: str, instance: Instance, address: Address, objects: ResourceBuilder) -> dict[str, str]:
    options = address.options
    vmac = _vmac_for(instance, address)
    below = vmac.get("nic") or options.get("dev", instance.interface)
    require_interface(node, below, objects)
    nic = vmac.get("name", below)
    found = {"ip": address.ip, "cidr_netmask": str(address.prefix), "nic": nic, **instance.announcements}
    if vmac:  # Refresh the switches' MAC tables, as VRRP advertisements did.
        found["arp_count_refresh"] = "1"
    if "dont_track_primary" in instance.places or "no_track" in options:
        found["check_link_status"] = "false"
    if broadcast := options.get("brd") or options.get("broadcast"):
        found["broadcast"] = broadcast
    if "noprefixroute" in options:
        found["noprefixroute"] = "true"
    if address.is_ipv6:
        found |= {} if "-nodad" in options else {"nodad": "true"}
        found["preferred_lft"] = options.get("preferred_lft", "0" if address.prefix == 128 else "forever")
    elif label := options.get("label"):
        own = f"{nic}:{label.rpartition(':')[2]}"
        fits = len(own) <= _LABEL_LETTERS and not own.endswith(":")
        found |= {"iflabel": own.rpartition(":")[2]} if fits else {}
        if own != label or not fits:
            objects.note(
                Verdict.DIFFERS,
                address.place,
                f"the address label {label} {f'becomes {own}' if fits else 'is omitted'}",
            )
    for word in _LEFT_OUT:
        if word in options and options[word] != "global":
            objects.note(
                Verdict.NO_COUNTERPART, address.place, f"the address option '{f'{word} {options[word]}'.strip()}'"
            )
    return found


def _routing(instances: list[Instance], objects: ResourceBuilder) -> dict[str, str]:
    for instance in instances:
        for word in ("virtual_routes", "virtual_rules"):
            if word in instance.places:
                text = "routes and rules fail over with the virtual IPs"
                objects.note(Verdict.SAME, instance.places[word], text)
                text = (
                    f"a route that is missing or has an unreachable gateway is retried every {_MONITOR_S} seconds. "
                    "Any other error in a route or rule fails the start, whereas keepalived only logged it"
                )
                objects.note(Verdict.DIFFERS, instance.places[word], text)
    routes = "; ".join(route for instance in instances for route in instance.routes)
    rules = "; ".join(rule for instance in instances for rule in instance.rules)
    return ({"routes": routes, "retry_unreachable": "true"} if routes else {}) | ({"rules": rules} if rules else {})
