"""Convert VRRP priorities to location scores, preemption to stickiness, and tracking to node attribute rules.

A node's score is its priority times `SCALE`, so minimal stickiness only breaks ties between equal priorities. A node's
rank among nodes of equal priority has still less weight.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from manage.configuration.language.word_splitting import quote
from manage.importers.keepalived.resource_builder import ResourceBuilder, listed, operations
from manage.importers.keepalived.resources import own_interfaces, require_interface
from manage.importers.keepalived.script_checks import CHECK_SCRIPT_ADVICE, require_script
from manage.importers.keepalived.settings import OWNER, Check, Instance, Tracked, link_of
from manage.importers.keepalived.vrrp_groups import Service
from manage.importers.proposal import NotImported, Verdict

SCALE = 100
_STAYS = 50_000
"""The stickiness for nopreempt. It exceeds any priority difference but is finite, so manual moves still work."""
_STAYS_MAX = 400_000
"""The maximum total stickiness of a group."""
_MEMBERS_MAX = 2000

_Key = tuple[str, str, int]
"""Identifies a check by its type, its name, and a file's multiplier or the IP version that an interface needs."""


class Placement:
    """Generates the placement constraints for all services imported from keepalived.

    The clones that run keepalived's health checks (track_script and the like) are shared between the services.
    """

    def __init__(self, services: Sequence[Service], objects: ResourceBuilder) -> None:
        self._objects = objects
        self._scale = SCALE if all(len(each.addresses) < SCALE // 2 for each in services) else SCALE * 10
        tied = [each for each in services if any(_ranks(each).values())]
        self._breaks_ties = len(tied) > 1 or any(one.is_master for each in tied for one in each.routers[0].values())
        """Whether to add tie-breakers.

        VRRP elects one node for all services, as routers need; the scheduler would not.
        """
        self._made = {
            (node, name): (one.name, parameters["nic"])
            for each in services
            for node in each.nodes
            for one in each.instances_on(node)
            for name, parameters in own_interfaces(one).items()
        }
        """The owning instance and base interface of each VMAC interface, by node and interface name."""
        self._virtual_ips: dict[_Key, dict[str, None]] = {}
        """The virtual IPs that each check of an interface's own address must ignore."""
        for one in (one for each in services for router in each.routers for one in router.values()):
            for address in one.addresses:
                key = ("interface", address.options.get("dev", one.interface), 6 if address.is_ipv6 else 4)
                self._virtual_ips.setdefault(key, {})[address.ip] = None
        self._notified: dict[_Key, dict[str, None]] = {}
        """The notify programs whose state depends on each check."""
        checks: dict[_Key, dict[str, Check]] = {}
        for service in services:
            for node in service.nodes:
                for key, tracked in self._tracked(service, node):
                    checks.setdefault(key, {})[node] = tracked.check
                    if service.notify_program and _can_fault(tracked):
                        self._notified.setdefault(key, {})[service.notify_program] = None
                if delay_s := _delay_s(service):
                    checks.setdefault(("delay", str(delay_s), 1), {})[node] = _delay(service, delay_s)
        self._attributes: dict[_Key, str] = {}
        self._clones: dict[_Key, str] = {}
        for key, by_node in checks.items():
            self._track(key, by_node)
        if checks:
            text = (
                "keepalived's tracked checks are imported as clones that store their results in node "
                "attributes. Virtual IPs start only after the first results are available"
            )
            objects.note(Verdict.SAME, None, text)

    def _tracked(self, service: Service, node: str) -> list[tuple[_Key, Tracked]]:
        """Return the keepalived health checks that a service tracks on a node, without duplicates.

        If several VRRP instances of a sync group track the same check, the first weight is used. A check that is
        mandatory for any instance is mandatory for the service.
        """
        found = self._tracked_by(service.instances_on(node), node)
        if service.notify_program and not any(_can_fault(each) for _, each in found):
            # The notify program needs a running check to distinguish BACKUP from STOP.
            found.append((("interface", "lo", 1), link_of(service.first.place, "lo")))
        return found

    def _tracked_by(self, instances: Sequence[Instance], node: str) -> list[tuple[_Key, Tracked]]:
        found: dict[tuple[_Key, bool], Tracked] = {}
        for instance in instances:
            for each in instance.tracked:
                check = each.check
                if check.kind == "interface" and (node, check.name) in self._made:
                    owner, below = self._made[node, check.name]
                    if owner == instance.name:
                        continue
                    # keepalived created this interface on every node, where it mirrored the base interface's link
                    # state.
                    check = link_of(check.place, below).check
                weight = 1 if each.weight is None else each.weight
                factor = weight * self._scale * (-1 if each.reverse else 1) if check.kind == "file" and weight else 1
                key = (check.kind, check.name, int(check.parameters.get("ip_version", factor)))
                found.setdefault((key, bool(weight)), replace(each, check=check, weight=weight))
        # A check of an interface's address includes its link.
        implied = {(kind, name, 1) for (kind, name, version), _ in found if kind == "interface" and version != 1}
        return [(key, each) for (key, _), each in found.items() if key not in implied or each.weight or each.reverse]

    def _track(self, key: _Key, by_node: dict[str, Check]) -> None:
        objects, (kind, name, factor) = self._objects, key
        wanted = {"interface": f"link-{name}", "delay": f"up-for-{name}s"}.get(kind, name)
        attribute = self._attributes[key] = objects.attribute(wanted)
        more = {"multiplier": str(factor)} if kind == "file" and factor != 1 else {}
        more |= {"virtual_ips": " ".join(self._virtual_ips[key])} if key in self._virtual_ips else {}
        more |= {"on_update": " ".join(self._notified[key])} if key in self._notified else {}
        parameters = {node: {"name": attribute, **check.parameters, **more} for node, check in by_node.items()}
        timeout_s = max(30, *(int(each.get("timeout", 0)) + 20 for each in parameters.values()))
        interval_s = min(check.interval_s for check in by_node.values())
        primitive = objects.primitive(f"track-{attribute}", "track", parameters, operations(interval_s, timeout_s))
        self._clones[key] = objects.clone(primitive, list(by_node))
        for node, check in by_node.items():
            if check.command is not None:
                require_script(node, check.command, CHECK_SCRIPT_ADVICE, objects)
            elif kind == "interface":
                require_interface(node, name, objects, check.parameters.get("ip_version", ""))
            elif kind in ("process", "file"):
                objects.note(Verdict.DIFFERS, check.place, "tracked processes and files are polled once a second")

    def needs(self, service: Service, node: str) -> list[tuple[str, str]]:
        """Return each node attribute that a service requires, with the test(1) condition that its value must meet."""
        found = []
        for key, each in self._tracked(service, node):
            if not each.weight:
                found.append((self._attributes[key], f"{'!=' if each.reverse else '='} {int(key[0] != 'file')}"))
            elif key[0] == "file":
                found.append((self._attributes[key], f"-ge {-253 * self._scale}"))
        return found

    def weights(self, instance: Instance, node: str) -> list[tuple[str, str]]:
        """Return each node attribute that adjusts an instance's priority, with the adjustment in shell arithmetic.

        The variable `value` stands for the attribute's value.
        """
        found = []
        for key, each in self._tracked_by([instance], node):
            if each.weight and key[0] == "file":
                found.append((self._attributes[key], f"value / {self._scale}"))
            elif each.weight:
                weight = -each.weight if each.reverse else each.weight
                found.append((self._attributes[key], f"(value == {int(each.weight > 0)}) * {weight}"))
        return found

    def stickiness(self, service: Service, members: int) -> int:
        """Return the stickiness for each member of a service's group. Raises NotImported if the group is too large."""
        rank = max(_ranks(service).values()) if self._breaks_ties else 0
        if members > (most := min(self._scale - 1 - 2 * rank, _MEMBERS_MAX)):
            raise NotImported(
                (service.first.place, f"{service.name} needs {members} resources, but at most {most} are supported")
            )
        return min(_STAYS * self._scale // SCALE, _STAYS_MAX // members) if _stays(service) else 1 + rank // members

    def constrain(self, service: Service, group: str, members: int) -> None:
        """Add the location and order constraints of a service's group."""
        objects = self._objects
        objects.keep_on(group, service.nodes)
        least = self._prefer(service, group)
        uses: dict[tuple[_Key, int, bool], dict[str, Tracked]] = {}
        for node in service.nodes:
            for key, each in self._tracked(service, node):
                uses.setdefault((key, each.weight or 0, each.reverse), {})[node] = each
        worst = 0
        for (key, weight, reverse), by_node in uses.items():
            rules = list(self._rules(key, weight, reverse))
            rules += self._preemption_rules(service, key, by_node, self.stickiness(service, members) * members)
            worst += sum({int(score) for score, _ in rules if re.fullmatch(r"-\d+", score)})
            worst += -253 * self._scale if weight and key[0] == "file" else 0
            if len(by_node) < len(service.nodes):
                rules = [(score, f"#uname eq {quote(node)} and {test}") for score, test in rules for node in by_node]
            else:
                rules = _joined(rules)
            name = objects.new_id(f"{group}-{'heeds' if weight else 'needs'}-{self._attributes[key]}")
            objects.lines.append(
                f"location {name} {group} " + " ".join(f"rule {score}: {test}" for score, test in rules)
            )
            self._note_tracking(service, by_node)
        if worst + least < 0:  # A negative total would ban the node, which a VRRP weight never does.
            objects.lines.append(
                f"location {objects.new_id(f'{group}-anywhere')} {group} rule {-worst}: defined #uname"
            )
        for key in dict.fromkeys(key for key, _, _ in uses):
            # Without this order, the node whose check finishes first would win at a cold start.
            name = objects.new_id(f"{group}-after-{self._attributes[key]}")
            objects.lines.append(f"order {name} Optional: {self._clones[key]} {group} symmetrical=false")

    def _rules(self, key: _Key, weight: int, reverse: bool) -> Iterator[tuple[str, str]]:
        """Yield the location rules that apply a keepalived health check's weight, as (score, expression) pairs.

        The rules are mutually exclusive. A check without a result is treated as failed.
        """
        name = self._attributes[key]
        if not weight:
            yield "-inf", f"not_defined {name}"
            yield "-inf", f"{name} {'eq' if reverse != (key[0] != 'file') else 'ne'} 0"
        elif key[0] == "file":
            yield "-inf", f"not_defined {name}"
            yield "-inf", f"{name} number:lt {-253 * self._scale}"
            yield name, f"defined {name}"
        else:
            score = str(weight * self._scale * (-1 if reverse else 1))
            yield from [(score, f"not_defined {name}")] if int(score) < 0 else []
            yield score, f"{name} eq {int(weight > 0)}"

    def _preemption_rules(
        self, service: Service, key: _Key, by_node: dict[str, Tracked], stays: int
    ) -> list[tuple[str, str]]:
        """Return the location rules that move a service off a `nopreempt` node when a health check fails there.

        In keepalived, the failure lowers the node's VRRP priority, so that a node with preemption enabled may take
        over. If that would happen, return one rule that cancels the service's stickiness. Otherwise return no rules.
        """
        best = _best(service)
        others = [_effective(service, node) for node in service.nodes if _preempts(service, node)]
        each = by_node.get(best)
        if not _stays(service) or not others or each is None or not each.weight or key[0] == "file":
            return []
        if _effective(service, best) - abs(each.weight) >= max(others):
            return []
        return [(str(-stays), f"#uname eq {quote(best)} and {self._attributes[key]} eq {int(each.reverse)}")]

    def _prefer(self, service: Service, group: str) -> int:
        """Add location constraints that reproduce the nodes' VRRP priorities, and return the lowest score used."""
        objects = self._objects
        priorities = {node: service.instances_on(node)[0].priority for node in service.nodes}
        least, delay_s = min(priorities.values()), _delay_s(service)
        for node, written in priorities.items() if len(set(priorities.values())) > 1 else ():
            name = objects.new_id(f"{group}-on-{node}")
            priority = _owner_priority(service) if written == OWNER else written
            if delay_s and priority > least:
                waited = f"{self._attributes['delay', str(delay_s), 1]} eq 1"
                here = f"#uname eq {quote(node)}"
                where = (
                    f"rule {least * self._scale}: {here} rule {(priority - least) * self._scale}: {here} and {waited}"
                )
            else:
                where = f"{priority * self._scale}: {quote(node)}"
            objects.lines.append(f"location {name} {group} {where}")
        for node, rank in _ranks(service).items():
            if rank and self._breaks_ties:
                objects.lines.append(f"location {objects.new_id(f'{group}-tie-{node}')} {group} {rank}: {quote(node)}")
        _note_priorities(service, priorities, objects)
        return least * self._scale if len(set(priorities.values())) > 1 else 0

    def _note_tracking(self, service: Service, by_node: dict[str, Tracked]) -> None:
        for node, each in by_node.items():
            check = each.check
            what = f"the link of {check.name}" if check.kind == "interface" else f"the {check.kind} {check.name}"
            if not each.weight:
                text = (
                    f"{service.name} runs only on nodes where the check of {what} "
                    f"{'fails' if each.reverse else 'passes'}"
                )
            elif not any(_preempts(service, other) for other in service.nodes):
                text = (
                    f"{what} does not move {service.name}: with nopreempt, a weight affects only the initial placement"
                )
            else:
                text = f"{what} adjusts the priority of {service.name} with weight {each.weight}"
            if check.kind == "process":
                self._objects.note(Verdict.DIFFERS, each.place, f"{text}. The process is found by polling")
            elif each.weight and len(service.routers) > 1:
                more = "The weight applies to the whole sync group, even if only one instance has it"
                self._objects.note(Verdict.DIFFERS, each.place, f"{text}. {more}")
            else:
                self._objects.note(Verdict.SAME, each.place, text)
            if each.weight and not 1 <= service.instances_on(node)[0].priority + each.weight < OWNER:
                self._objects.note(
                    Verdict.DIFFERS,
                    each.place,
                    "after the import, the sum of the VRRP priority and the check weights is no longer "
                    "limited to the range 1 to 254",
                )


def _can_fault(tracked: Tracked) -> bool:
    """Return whether a check can put a VRRP instance into the FAULT state."""
    return not tracked.weight or tracked.check.kind == "file"


def _joined(rules: list[tuple[str, str]]) -> list[tuple[str, str]]:
    """Combine the first two rules with `or` if they have the same score."""
    if len(rules) < 2 or rules[0][0] != rules[1][0] or " and " in rules[1][1]:
        return rules
    return [(rules[0][0], f"{rules[0][1]} or {rules[1][1]}"), *rules[2:]]


def _effective(service: Service, node: str) -> int:
    """Return a node's effective priority for a service while all checks are healthy."""
    first = service.instances_on(node)[0]
    weights = [
        -(each.weight or 0) if each.reverse else each.weight or 0 for each in first.tracked if each.check.kind != "file"
    ]
    return first.priority + sum(weight for weight in weights if weight > 0)


def _ranks(service: Service) -> dict[str, int]:
    """Return a rank for each node that breaks ties in VRRP priority, by `state MASTER` and then by node order.

    The rank is the number of later nodes with the same priority.
    """
    nodes = sorted(service.nodes, key=lambda node: not service.instances_on(node)[0].is_master)
    priorities = [_effective(service, node) for node in nodes]
    return {node: priorities[at + 1 :].count(priorities[at]) for at, node in enumerate(nodes)}


def _is_owner(service: Service, node: str) -> bool:
    return service.instances_on(node)[0].priority == OWNER


def _owner_priority(service: Service) -> int:
    """Return the priority to use for the VRRP address owner (priority 255), which always becomes master in keepalived.

    The result is higher than any priority that another node can reach through the weights of its health checks.
    """
    return max([OWNER, *(_effective(service, node) + 1 for node in service.nodes if not _is_owner(service, node))])


def _best(service: Service) -> str:
    return max(
        service.nodes,
        key=lambda node: (_is_owner(service, node), _effective(service, node), not _preempts(service, node)),
    )


def _preempts(service: Service, node: str) -> bool:
    return all(instance.preempts for instance in service.instances_on(node))


def _stays(service: Service) -> bool:
    """Return whether a service stays where it is, instead of failing back, when its preferred node returns.

    Stickiness cannot be set per node, so the `nopreempt` setting of the preferred node decides.
    """
    return not _preempts(service, _best(service))


def is_sticky(service: Service) -> bool:
    """Return whether a service can remain on more than one node while all nodes are healthy."""
    return any(_ranks(service).values()) or not all(_preempts(service, node) for node in service.nodes)


def _delay_s(service: Service) -> int:
    if _stays(service) or len({service.instances_on(node)[0].priority for node in service.nodes}) == 1:
        return 0
    return math.ceil(max(instance.preempt_delay_s for instance in service.instances_on(_best(service))))


def _delay(service: Service, delay_s: int) -> Check:
    parameters = {"interface": "lo", "init_fail": "true", "rise": str(delay_s + 1)}
    return Check(service.first.place, "delay", str(delay_s), parameters)


def _note_priorities(service: Service, priorities: dict[str, int], objects: ResourceBuilder) -> None:
    best = service.instances_on(_best(service))[0]
    order = sorted(priorities, key=lambda node: -priorities[node])
    if len(set(priorities.values())) > 1:
        back = (
            "does not fail back when a preferred node returns"
            if _stays(service)
            else "fails back when a preferred node returns"
        )
        text = f"{service.name} prefers {', then '.join(f'{node} ({priorities[node]})' for node in order)}, and {back}"
        is_exact = len({_preempts(service, node) for node in service.nodes}) == 1 and not _delay_s(service)
        objects.note(Verdict.SAME if is_exact else Verdict.DIFFERS, best.places.get("priority", best.place), text)
    elif len(priorities) > 1:
        text = (
            f"{service.name} has the same priority on {listed(order)}: a node with state MASTER is preferred "
            "at a cold start, and otherwise the scheduler chooses, whereas VRRP chose the highest IP address"
        )
        objects.note(Verdict.DIFFERS, best.places.get("priority", best.place), text)
    if len({_preempts(service, node) for node in service.nodes}) > 1:
        text = (
            f"nopreempt is set on only some nodes: for {service.name}, the setting of {_best(service)} "
            "applies to all nodes"
        )
        more = (
            ("; the service still moves if a single check lowers that node's priority below another node's")
            if _stays(service)
            else ""
        )
        objects.note(Verdict.DIFFERS, best.place, text + more)
    for instance in (each for node in service.nodes for each in service.instances_on(node) if each.preempt_delay_s):
        text = "preempt_delay is measured from the time a node joins the cluster, not from the end of each fault. "
        objects.note(
            Verdict.DIFFERS,
            instance.places["preempt_delay"],
            f"{text}Only the preferred node's preempt_delay is used, and it has no effect if preemption "
            "is disabled on that node",
        )
    for router in service.routers[1:]:
        if sorted(priorities, key=lambda node: -router[node].priority) != order:
            text = (
                f"the instances of {service.name} prefer different nodes: the priorities of "
                f"{service.first.name} are used"
            )
            objects.note(Verdict.DIFFERS, router[order[0]].place, text)
