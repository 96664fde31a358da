"""Match VRRP instances across nodes, and group those that fail over together into services."""

from __future__ import annotations

from msgspec import Struct

from manage.importers.keepalived.preprocessor import HOME
from manage.importers.keepalived.settings import Instance, Settings, SyncGroup
from manage.importers.proposal import NotImported, PreviewNote, Verdict

Router = dict[str, Instance]
"""A virtual router, as a map from node name to that node's VRRP instance."""


class Service(Struct):
    """A unit of failover: one virtual router, or all the virtual routers of a sync group."""

    name: str
    routers: list[Router]
    groups: dict[str, SyncGroup]
    """The sync group definition on each node."""
    group_id: str = ""
    """The ID of the resource group, once the importer has allocated it."""

    @property
    def nodes(self) -> list[str]:
        """The nodes that can run the service."""
        return list(self.routers[0])

    @property
    def first(self) -> Instance:
        """The first VRRP instance, whose file position is used in messages about the service."""
        return next(iter(self.routers[0].values()))

    @property
    def notify_program(self) -> str:
        """The path of the generated program that calls the notify scripts, or "" if the service has no such scripts."""
        instances = (each for router in self.routers for each in router.values())
        has_scripts = any(each.notify for each in instances) or any(each.notify for each in self.groups.values())
        return f"{HOME}/notify-{self.group_id}" if has_scripts else ""

    def instances_on(self, node: str) -> list[Instance]:
        """Return the service's VRRP instances on a node."""
        return [router[node] for router in self.routers]

    @property
    def addresses(self) -> list[str]:
        """All virtual IP addresses of the service."""
        return [address.ip for instance in self.instances_on(self.nodes[0]) for address in instance.addresses]


def services(machines: dict[str, Settings], remarks: list[PreviewNote]) -> list[Service]:
    """Combine the nodes' VRRP instances into services. Raises NotImported if their files are inconsistent."""
    routers = _routers(machines, remarks)
    router_of = {(node, instance.name): router for router in routers for node, instance in router.items()}
    service_of: dict[int, Service] = {}
    for node, settings in machines.items():
        for group in (each for each in settings.groups if each.members):
            members = [router_of[node, name] for name in group.members]
            service = service_of.get(id(members[0])) or Service(group.name, members, {})
            for router in (*members, *service.routers):
                is_other = service_of.setdefault(id(router), service) is not service
                if is_other or len(members) != len(service.routers) or router.keys() != members[0].keys():
                    text = f"the sync group {group.name} does not have the same VRRP instances on all machines"
                    raise NotImported((router[next(iter(router))].place, text))
            if {*map(id, members)} != {*map(id, service.routers)}:
                raise NotImported((members[0][node].place, f"the sync group {group.name} differs between the machines"))
            service.groups[node] = group
    found = [
        service_of.get(id(router)) or Service(next(iter(router.values())).name, [router], {}) for router in routers
    ]
    return list({id(service): service for service in found}.values())


def _routers(machines: dict[str, Settings], remarks: list[PreviewNote]) -> list[Router]:
    """Determine which VRRP instances on different nodes form the same virtual router.

    They are matched mainly by virtual IP, since instance names can differ and router IDs can be reused on other links.
    """
    routers: list[Router] = []
    known: dict[str | tuple[int, str], Router] = {}
    for node, settings in machines.items():
        for instance in settings.instances.values():
            own: list[str | tuple[int, str]] = [address.ip for address in instance.addresses]
            keys = [*(own or [(instance.router_id, "")]), (instance.router_id, instance.name)]
            if not own and node in known.get(keys[0], {}):
                del keys[0]
            router = next((known[key] for key in keys if key in known), None)
            if router is None:
                routers.append(router := {})
            else:
                _compare(router.get(node) or next(iter(router.values())), instance, node in router, remarks)
            router[node] = instance
            known |= dict.fromkeys(keys, router)
    return routers


def _compare(first: Instance, second: Instance, is_one_machine: bool, remarks: list[PreviewNote]) -> None:
    ours, theirs = ({address.ip for address in each.addresses} for each in (second, first))
    if is_one_machine:
        text = f"{second.name} and {first.name} ({first.place}) both use {', '.join(sorted(ours & theirs))}"
        raise NotImported((second.place, f"{text}: an address can belong to only one VRRP instance"))
    if ours != theirs:
        here, there = (", ".join(sorted(each)) or "no address" for each in (ours, theirs))
        text = (
            f"{second.name} has {here} here, but {there} in {first.place}: expected the same addresses on all machines"
        )
        raise NotImported((second.place, text))
    if first.router_id != second.router_id:
        text = (
            f"{second.name} has a different virtual_router_id in {first.place}, so under keepalived both "
            "machines were MASTER at the same time"
        )
        remarks.append(PreviewNote(Verdict.DIFFERS, second.place, f"{text}; now only one node has the virtual IPs"))
    if (first.vmac is None) != (second.vmac is None):
        raise NotImported((second.place, f"use_vmac must be set both here and in {first.place}, or in neither"))
