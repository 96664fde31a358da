"""Convert rgmanager services and virtual machines to groups, with an extra group per independent subtree."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from graphlib import CycleError, TopologicalSorter
from itertools import combinations, pairwise
from pathlib import PurePosixPath

from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers.cman.agent_mapping import COUNTERPARTS, Counterpart
from manage.importers.cman.failover_domains import STICKINESS, Domain, Domains
from manage.importers.cman.recovery import Recovery, operations_of, recovery_of
from manage.importers.cman.resource_trees import Resource, definitions_in, in_start_order
from manage.importers.cman.service_states import ServiceState, read_states
from manage.importers.cman.xml_elements import Tag, note_unused, pairs
from manage.importers.proposal import MigratedService, Verdict
from manage.importers.proposal_builder import ProposalBuilder

_MOST_EXCLUSIONS = 10_000
"""The limit on anti-colocations. Each exclusive service needs one for every other service."""


@dataclass(eq=False)
class _Member:
    resource: Resource
    counterpart: Counterpart
    id: str = ""


@dataclass
class _Service:
    root: Resource
    id: str
    domain: Domain
    members: list[_Member] = field(default_factory=list)
    is_unfinished: bool = False
    has_twin: bool = False
    """Whether a service on other nodes uses the same script, server or mount, which would mislead probes there."""
    state: ServiceState | None = None

    @property
    def is_stopped(self) -> bool:
        starts = self.root.tag.flag("autostart", default=True)
        if self.state is not None:
            starts = bool(self.state.node) or (starts and not self.state.is_disabled)
        return not starts or self.is_unfinished


def convert_services(
    manager: Tag,
    clustat: Tag | None,
    nodes: dict[str, str],
    is_fenced: bool,
    copy: WorkingCopy,
    builder: ProposalBuilder,
) -> tuple[list[str], list[MigratedService]]:
    """Convert the services in `<rm>`. Return all their IDs, and the services that will start. Raises NotImported."""
    definitions, domains = definitions_in(manager), Domains(manager, nodes, builder)
    trees = [list(in_start_order(tag, definitions)) for tag in manager.children if tag.name in ("service", "vm")]
    services: dict[str, _Service] = {}
    for root, *_ in trees:
        if (name := f"{root.tag.name}:{root.name}") in services:
            raise root.use.error(f"the name '{root.name}' is already used on line {services[name].root.use.place.line}")
        services[name] = _Service(root, builder.new_id(root.name), domains.for_service(root.tag))
    for name, state in read_states(clustat, services, nodes).items() if clustat else ():
        services[name].state = state
    for service, tree in zip(services.values(), trees, strict=True):
        _find_members(service, tree, builder)
    _keep_unsafe_services_stopped(list(services.values()), is_fenced, builder)
    clones = _Clones(list(services.values()), copy, builder)
    for service in services.values():
        _write(service, clones, len(nodes), builder)
        _depend(service, services, builder)
    starting = list(_starting_services(services, copy.member_names(), builder))
    _exclude(list(services.values()), builder)
    note_unused([*definitions.values(), *domains.tags.values()], builder)
    if services:
        builder.note(
            Verdict.TO_DO,
            None,
            "stop rgmanager on all nodes before you commit. Otherwise its services run twice, which can corrupt data",
        )
        builder.require_locally(
            "! grep -Eqsx 'rgmanager|clurgmgrd' /proc/[0-9]*/comm",
            "rgmanager is still running: stop it on all nodes first",
        )
    return [service.id for service in services.values()], starting


def _starting_services(
    services: dict[str, _Service], members: list[str], builder: ProposalBuilder
) -> Iterator[MigratedService]:
    """Yield the services that start after the import, each with its possible nodes and its node under rgmanager."""
    stopped: set[str] = set()
    for name in _in_dependency_order(services):
        service = services[name]
        nodes = [node for node in members if node in service.domain.ranks or not service.domain.is_restricted]
        if service.is_stopped or not nodes or (_is_hard_dependency(service) and _dependency(service) in stopped):
            stopped.add(name)
            nodes = []
        _note_state(service, nodes, builder)
        if nodes:
            yield MigratedService(
                service.id,
                service.root.use.place,
                dict.fromkeys(nodes),
                is_sticky=False,
                last_node=service.state.node if service.state and service.state.node in nodes else "",
                stable_nodes=service.domain.stable_nodes(nodes),
            )


def _note_state(service: _Service, nodes: list[str], builder: ProposalBuilder) -> None:
    """Add preview notes on the state that a service had under rgmanager. It can now start on `nodes`."""
    if (state := service.state) is None:
        text = (
            "cluster.conf does not record where services run, or which are disabled. To preserve that, run "
            "'clustat -x >clustat.xml' before you stop rgmanager, and import both files"
        )
        builder.note(Verdict.TO_DO, None, text)
    elif state.is_disabled:
        builder.note(Verdict.SAME, state.place, f"{service.id} was disabled or had failed, and stays stopped")
    elif not state.node and nodes:
        builder.note(Verdict.DIFFERS, state.place, f"{service.id} was enabled but not running, and may start now")
    elif state.node and state.node not in nodes:
        outcome = "starts on another node" if nodes else "stays stopped"
        text = f"{service.id} was active on {state.node}, but cannot run there yet and {outcome}"
        builder.note(Verdict.DIFFERS, state.place, text)
    if not service.is_stopped and not service.root.tag.flag("autostart", default=True):
        text = "autostart is ignored for a service that was active: it starts with the cluster until you stop it"
        builder.note(Verdict.DIFFERS, service.root.tag.place, text)


def _keep_unsafe_services_stopped(services: list[_Service], is_fenced: bool, builder: ProposalBuilder) -> None:
    """Mark the services that are unsafe to start, so that they are imported as stopped.

    A service is unsafe if fencing is disabled and it could corrupt its data, or if it relied on the drbd init script,
    which is not imported.
    """
    has_drbd = any(member.resource.tag.name == "drbd" for service in services for member in service.members)
    for service in services:
        for member in [each for each in service.members if has_drbd and each.counterpart.agent == "service:drbd"]:
            # Drop the script. As a stopped resource it would be found running and be stopped, along with every DRBD
            # device.
            service.members.remove(member)
            member.resource.tag.mark_handled("name")
            text = (
                "the drbd script is not imported, because the cluster starts DRBD itself: add a resource "
                "for each DRBD device that has no <drbd> element"
            )
            builder.note(Verdict.TO_DO, member.resource.use.place, text)
            service.is_unfinished |= bool(service.members)
        if not is_fenced and any(member.counterpart.holds_data for member in service.members):
            text = (
                "fencing is disabled, so unlike with cman, two nodes could write to this service's data and corrupt it"
            )
            builder.note(
                Verdict.TO_DO,
                service.root.use.place,
                f"{text}. Run 'crm cluster fence-setup' before you start the service",
            )
            service.is_unfinished = True
        elif not is_fenced:
            text = (
                "fencing is disabled, so this service can run on both sides of a network partition (split "
                "brain). cman waited for fencing"
            )
            builder.note(Verdict.DIFFERS, service.root.use.place, text)


def _find_members(service: _Service, tree: list[Resource], builder: ProposalBuilder) -> None:
    seen = set()
    for resource in tree:
        kind = resource.tag.name
        if kind in COUNTERPARTS:
            found = COUNTERPARTS[kind](resource, tree, builder)
            service.is_unfinished |= found.is_unfinished
            if (whole := (found.agent, *found.parameters.values())) not in seen:
                service.members.append(_Member(resource, found))
            seen.add(whole)
        elif kind == "nfsexport":  # It only passes its directory on to its children.
            resource.tag.mark_handled("name")
        elif resource.parent is not None:
            resource.tag.mark_handled("ref", *resource.tag.values)
            builder.note(
                Verdict.NO_COUNTERPART,
                resource.use.place,
                f"<{kind}>: add an equivalent resource to {service.id} manually",
            )
            service.is_unfinished = True


def _have_disjoint_domains(one: _Service, two: _Service) -> bool:
    first, second = one.domain, two.domain
    return first.is_restricted and second.is_restricted and first.ranks.keys().isdisjoint(second.ranks)


def _holders(services: list[_Service]) -> dict[str, list[tuple[_Service, _Member]]]:
    """Map each IP address, mount or similar object to the rgmanager services that use it.

    Raises NotImported if two services would conflict.
    """
    holders: dict[str, list[tuple[_Service, _Member]]] = {}
    for service in services:
        for member in {member.counterpart.claim: member for member in service.members}.values():
            found = member.counterpart
            others = holders.setdefault(found.claim, [])
            for other, its in () if found.is_shared else others:
                if not (found.is_per_node and _have_disjoint_domains(service, other)):
                    way = ", or give the services restricted domains without a common node" if found.is_per_node else ""
                    where = f"'{other.root.name}' (line {its.resource.use.place.line})"
                    raise member.resource.use.error(
                        f"{found.claim} is also used by the service {where}: use it in only one service{way}"
                    )
                service.has_twin = other.has_twin = True
            others.append((service, member))
    return holders


def _needs(mount: _Member, service: _Service) -> Iterator[_Member]:
    """Yield the resources that start before a mount in its rgmanager service and may provide its device or
    mount point.
    """
    above = [str(each) for each in PurePosixPath(mount.counterpart.parameters["directory"]).parents]
    for each in service.members[: service.members.index(mount)]:
        kind = each.resource.tag.name
        if (
            (kind in ("lvm", "drbd") and mount.resource.tag.name == "clusterfs")
            or (kind == "script" and mount.resource.is_below("script"))
            or (kind in ("fs", "clusterfs", "netfs") and each.counterpart.parameters["directory"] in above)
        ):
            yield each


def _cloned_mounts(holders: dict[str, list[tuple[_Service, _Member]]], builder: ProposalBuilder) -> set[str]:
    """Return the keys of the shared filesystems that are imported as clones instead of group members.

    A filesystem that depends on another resource of its service stays in the group if possible. As a clone, it would be
    mounted before that resource starts.
    """
    mounts = [its[0][1] for its in holders.values() if its[0][1].counterpart.is_shared]
    cloned: set[str] = set()
    for mount in sorted(mounts, key=lambda each: each.counterpart.parameters["directory"]):
        its = holders[mount.counterpart.claim]
        users = [service for service, _ in its]
        if len(users) == 1 and not mount.counterpart.stays:
            continue
        needs = (each for service, member in its for each in _needs(member, service))
        inner = next((each.resource for each in needs if each.counterpart.claim not in cloned), None)
        if inner and all(_have_disjoint_domains(*pair) for pair in combinations(users, 2)):
            for service, member in its:
                service.has_twin |= len(users) > 1
                if member.counterpart.stays:
                    builder.note(
                        Verdict.DIFFERS,
                        member.resource.tag.place,
                        "this filesystem is now unmounted when its service stops",
                    )
            continue
        cloned.add(mount.counterpart.claim)
        if inner:
            text = f"this shared mount now starts before the <{inner.tag.name}> on line {inner.use.place.line}"
            builder.note(
                Verdict.TO_DO,
                mount.resource.tag.place,
                f"{text}: make sure that the mount does not depend on that resource on any node",
            )
            for service in users:
                service.is_unfinished = True
    return cloned


def _note_drbd_order(drbd: _Member, service: _Service, builder: ProposalBuilder) -> None:
    for each in service.members[: service.members.index(drbd)]:
        if (kind := each.resource.tag.name) != "drbd":
            text = f"DRBD now starts before the <{kind}> on line {each.resource.use.place.line}"
            builder.note(
                Verdict.TO_DO,
                drbd.resource.use.place,
                f"{text}: make sure that DRBD does not depend on that resource on either node",
            )


class _Clones:
    """Creates the clones that services depend on: DLM, DRBD, and shared or permanent mounts."""

    def __init__(self, services: list[_Service], copy: WorkingCopy, builder: ProposalBuilder) -> None:
        self._holders, self._builder = _holders(services), builder
        self._shared = _cloned_mounts(self._holders, builder)
        self._ties: set[tuple[str, str]] = set()
        self._mounts: dict[str, str] = {}
        self._locks = ""
        for element in copy.root.iter("primitive"):
            if element.get("type") == "controld":
                self._locks = next((each.get("id", "") for each in element.iterancestors("clone")), "")

    def add_dependencies(self, member: _Member, service: _Service) -> bool:
        """Make an imported service depend on the clones, such as DLM or DRBD, that its resource `member` needs.

        Return whether `member` was itself converted to a clone.
        """
        found, kind = member.counterpart, member.resource.tag.name
        if kind == "drbd":
            _note_drbd_order(member, service, self._builder)
            clone = self._clone(member, "promotable=true promoted-max=1 clone-max=2 notify=true", " role=Unpromoted")
            self._add_dependency(service.id, clone, is_promoted=True)
            return True
        if found.claim in self._shared:
            if found.claim not in self._mounts:
                self._mounts[found.claim] = self._clone(member, "interleave=true")
                text = (
                    "a filesystem that several services share, or that stays mounted, is now mounted on "
                    "every node that can run its services. Do not list it in /etc/fstab"
                )
                self._builder.note(Verdict.DIFFERS, member.resource.tag.place, text)
                if kind == "clusterfs":
                    self._add_dependency(self._mounts[found.claim], self._lock_manager(member))
            for each in _needs(member, service):
                if outer := self._mounts.get(each.counterpart.claim):
                    self._add_dependency(self._mounts[found.claim], outer)
            self._add_dependency(service.id, self._mounts[found.claim])
            return True
        if kind == "clusterfs":
            self._add_dependency(service.id, self._lock_manager(member))
        return False

    def _clone(self, member: _Member, meta: str, role: str = "") -> str:
        member.id = self._builder.new_id(member.resource.tag.name, member.resource.name)
        clone = self._builder.new_id(member.id, "clone")
        users = [service for service, _ in self._holders[member.counterpart.claim]]
        meta += self._state(clone, users, member)
        self._builder.lines += [
            _primitive(member, Recovery(), self._builder, role),
            f"clone {clone} {member.id} meta {meta}",
        ]
        if all(service.domain.is_restricted for service in users):
            _keep_on(clone, [node for service in users for node in service.domain.ranks], "", self._builder)
        return clone

    def _state(self, clone: str, users: list[_Service], member: _Member) -> str:
        if not all(service.is_stopped for service in users):
            return ""
        text = (
            f"{clone} is imported as stopped, like its services: run 'crm resource start {clone}' before you start them"
        )
        self._builder.note(Verdict.TO_DO, member.resource.tag.place, text)
        return " target-role=Stopped"

    def _lock_manager(self, member: _Member) -> str:
        if not self._locks:
            dlm, self._locks = self._builder.new_id("dlm"), self._builder.new_id("dlm-clone")
            times = "op start timeout=90s op stop timeout=100s op monitor interval=30s timeout=60s"
            self._builder.lines.append(f"primitive {dlm} ocf:pacemaker:controld {times}")
            users = [
                service
                for its in self._holders.values()
                for service, each in its
                if each.resource.tag.name == "clusterfs"
            ]
            state = self._state(self._locks, users, member)
            self._builder.lines.append(f"clone {self._locks} {dlm} meta interleave=true{state}")
            text = "for GFS2, run 'crm cluster engine corosync' and 'crm configure property no-quorum-policy=freeze'"
            self._builder.note(Verdict.TO_DO, member.resource.tag.place, text)
        return self._locks

    def _add_dependency(self, then: str, clone: str, is_promoted: bool = False) -> None:
        if (then, clone) in self._ties:
            return
        self._ties.add((then, clone))
        role, steps = (":Promoted", f"{clone}:promote {then}:start") if is_promoted else ("", f"{clone} {then}")
        self._builder.lines.append(f"colocation {self._builder.new_id(then, 'with', clone)} inf: {then} {clone}{role}")
        self._builder.lines.append(f"order {self._builder.new_id(then, 'after', clone)} Mandatory: {steps}")


def _primitive(member: _Member, recovery: Recovery, builder: ProposalBuilder, role: str = "", meta: str = "") -> str:
    found = member.counterpart
    operations = operations_of(member.resource, found, recovery, builder, role)
    return f"primitive {member.id} {found.agent}{pairs('params', found.parameters)}{meta}{operations}"


def _write(service: _Service, clones: _Clones, node_count: int, builder: ProposalBuilder) -> None:
    root = service.root
    members = [member for member in service.members if not clones.add_dependencies(member, service)]
    if not any(member.resource.head is root for member in members):
        # The service's main group needs at least one member to carry its name and location.
        members.insert(0, _Member(root, Counterpart("ocf:pacekeeper:Dummy", {}, "", timeout_s=20)))
    is_guest = root.tag.name == "vm" and len(members) == 1
    units: dict[Resource, list[_Member]] = {root: []}
    for member in members:
        member.id = service.id if is_guest else builder.new_id(member.resource.tag.name, member.resource.name)
        units.setdefault(member.resource.head, []).append(member)
    if service.is_unfinished:
        builder.note(
            Verdict.TO_DO,
            root.use.place,
            f"{service.id} is imported as stopped. When you have completed its manual steps, run 'crm "
            f"resource start {service.id}'",
        )
    ids = {head: service.id if head is root else builder.new_id(service.id, its[0].id) for head, its in units.items()}
    for head, its in units.items():
        recovery = recovery_of(head, root, service.domain.causes_failback(node_count), builder)
        values = {"resource-stickiness": str(STICKINESS), **recovery.meta, "allow-migrate": "true" * is_guest}
        values["preempt"] = "false" * (head is root and root.tag.flag("exclusive"))
        meta = pairs("meta", values | {"target-role": "Stopped" * (service.is_stopped and head is root)})
        builder.lines += [_primitive(member, recovery, builder, meta=meta * is_guest) for member in its]
        if not is_guest:
            builder.lines.append(f"group {ids[head]} {' '.join(member.id for member in its)}{meta}")
        if head is not root:
            builder.lines.append(f"colocation {builder.new_id(ids[head], 'with')} inf: {ids[head]} {service.id}")
        if service.domain.is_restricted and (head is root or service.has_twin):
            _keep_on(ids[head], list(service.domain.ranks), " resource-discovery=never" * service.has_twin, builder)
    for node, score in service.domain.scores(len(members)).items():
        builder.lines.append(f"location {builder.new_id(service.id, 'on', node)} {service.id} {score}: {node}")
    _order_subtrees(members, builder)


def _keep_on(resource: str, nodes: list[str], options: str, builder: ProposalBuilder) -> None:
    others = " and ".join(f"#uname ne {node}" for node in dict.fromkeys(nodes)) or "defined #uname"
    builder.lines.append(f"location {builder.new_id(resource, 'domain')} {resource}{options} rule -inf: {others}")


def _order_subtrees(members: list[_Member], builder: ProposalBuilder) -> None:
    """Add order constraints that preserve rgmanager's start order between the subtrees of a service.

    If a resource in the parent tree restarts, the subtrees that start after it are restarted too. Restarting a subtree
    does not affect resources outside it.
    """
    latest: dict[Resource, _Member] = {}
    for before, member in pairwise(members):
        latest[before.resource.head] = before
        head = around = member.resource.head
        if head is before.resource.head:
            continue
        while around not in latest and around.parent is not None:
            around = around.parent.head
        needed = latest.get(around) if around is not head else None
        if needed is not None:
            builder.lines.append(f"order {builder.new_id(member.id, 'needs')} Mandatory: {needed.id} {member.id}")
        if needed is not before:
            builder.lines.append(f"order {builder.new_id(member.id, 'after')} Optional: {before.id} {member.id}")


def _dependency(service: _Service) -> str:
    name = service.root.tag.text("depend").strip()
    return name if ":" in name else f"service:{name}"


def _is_hard_dependency(service: _Service) -> bool:
    return service.root.tag.choice("depend_mode", ("hard", "soft"), "hard") == "hard"


def _in_dependency_order(services: dict[str, _Service]) -> list[str]:
    """Return the names of the services, each after its dependency. Raises NotImported if there is a loop."""
    try:
        sorter = TopologicalSorter({name: [_dependency(service)] for name, service in services.items()})
        return [name for name in sorter.static_order() if name in services]
    except CycleError as error:
        circle = error.args[1][:-1]
        raise services[circle[0]].root.tag.error(
            f"depend: there is a dependency loop between {', '.join(circle)}"
        ) from None


def _depend(service: _Service, services: dict[str, _Service], builder: ProposalBuilder) -> None:
    tag = service.root.tag
    is_hard = _is_hard_dependency(service)
    if not (name := tag.text("depend").strip()):
        return
    first = services.get(_dependency(service))
    if first is None or first is service:
        raise tag.error(f'depend="{name}": expected service:NAME or vm:NAME of another service in this file')
    kind = "Mandatory" if is_hard else "Optional"
    builder.lines.append(f"order {builder.new_id(service.id, 'after', first.id)} {kind}: {first.id} {service.id}")
    if not is_hard:
        builder.note(
            Verdict.DIFFERS,
            tag.place,
            "with a soft dependency, a service starts even if the service that it depends on cannot start",
        )


def _exclude(services: list[_Service], builder: ProposalBuilder) -> None:
    exclusive = [service for service in services if service.root.tag.flag("exclusive")]
    if len(exclusive) * len(services) > _MOST_EXCLUSIONS:
        text = (
            f"too many exclusive services ({len(exclusive)} of {len(services)}): keeping them apart from the "
            f"other services would need more than {_MOST_EXCLUSIONS} constraints"
        )
        raise exclusive[0].root.tag.error(text)
    others = {service.id: service for service in services}
    for service in exclusive:
        del others[service.id]
        builder.lines += [
            f"colocation {builder.new_id(service.id, 'without', o)} -inf: {o} {service.id}" for o in others
        ]
        text = (
            "an exclusive service runs alone on its node. It does not displace other services and is not displaced "
            "by them, so a service without a free node stays stopped"
        )
        builder.note(Verdict.SAME, service.root.tag.place, text)
        text = (
            "when several services need a node at once, exclusive services are placed first. A manual move cannot "
            "override exclusivity"
        )
        builder.note(Verdict.DIFFERS, service.root.tag.place, text)
