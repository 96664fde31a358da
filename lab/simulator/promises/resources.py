"""Where resources are active, and where others have to think so.

A *holder* has a resource in truth. A *claim* is what the cluster has to go by: a node that was ordered to start
something claims it until it has stopped it by order, has told its state in a join, has left in good order, or its
fencing was confirmed. A start elsewhere while somebody holds breaks promise 1; one while somebody only claims breaks
promise 5, even when it did no harm this time.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from crmd.recorded.orders import TransitionKey
from lab.simulator.bundles import CLONED
from lab.simulator.promises.broken import Watch
from lrmd.messages import inner_name

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from heartbeat.messages import Member
    from lab.simulator.promises.membership import MembershipWatch
    from lab.simulator.scenario import Scenario
    from lab.simulator.world import World
    from lrmd.messages import Operation


HURRIED_MAX = 4
"""Monitors of one order in a row that begin at once after the one before: a pause of the machine, or the death of its
executor, may make one do so."""


class ResourceWatch(Watch):
    """Told of everything that agents do."""

    def __init__(self, world: World, scenario: Scenario, membership: MembershipWatch) -> None:
        super().__init__(world, scenario)
        self._membership = membership
        self._holders: dict[str, list[str]] = {}
        self._claims: dict[str, list[str]] = {}
        self._last_holder: dict[str, str] = {}
        self.were_twice: set[str] = set()
        """What was active on two nodes at once, where nothing promises that it is not."""
        self._performed: set[tuple[str, str]] = set()
        self._lied: set[tuple[str, str]] = set()
        self._left: dict[str, str] = {}
        """Resource -> the node that left it running when its software was stopped."""
        self._told: dict[str, tuple[frozenset[str], int]] = {}
        """Such a node -> who was in its view, and so knows of it; and which majority was the newest then."""
        self._last_action: dict[tuple[str, str], str] = {}
        self._unnoticed: set[tuple[str, str]] = set()
        """(Node, guest), where the guest has arrived after a stop, and no agent has run for it since."""
        self._stopped_in: dict[tuple[str, str], tuple[int, str]] = {}
        """(Node, resource) -> the transition of the last stop that was ordered there."""
        self._overtook: dict[tuple[str, str], tuple[int, str]] = {}
        """(Node, guest) -> the same, where the guest has arrived since, and nobody has looked."""
        self._late_report_to: dict[str, str] = {}
        self._lost_starts: set[tuple[str, int, str]] = set()
        self._sent_to: dict[str, str] = {}
        """Guest -> the target of the last `migrate_to`."""
        self._monitored_at: dict[tuple[str, str, str], int] = {}
        self._hurried: Counter[tuple[str, str, str]] = Counter()

    def began(self, node: str, operation: Operation, running: Collection[str]) -> None:
        """An agent begins: nothing else runs for its resource, and its order was not carried out before."""
        if operation.resource and operation.resource in running:
            self.fail(6, f"{operation.action} of {operation.resource} on {node} begins while another operation runs")
        if operation.action == "monitor" and self._left.get(operation.resource) == node:
            del self._left[operation.resource]  # it is looked at: from here on the other promises hold
        self._follow_migration(node, operation)
        self._last_action[node, operation.resource] = operation.action
        self._unnoticed.discard((node, operation.resource))
        if operation.action == "monitor":
            self._overtook.pop((node, operation.resource), None)
        key = operation.transition_key
        if operation.action == "monitor":
            # One order looks for what was started and for what is configured now, where these differ.
            key += f" {sorted(operation.parameters.items())}"
        if operation.interval_ms:
            self._monitored(node, operation)
            return
        if not is_ordered(operation):
            return
        if (node, key) in self._performed:
            self.fail(6, f"{operation.action} of {operation.resource} ({key}) is carried out twice on {node}")
        self._performed.add((node, key))
        if operation.action == "stop":
            self._stopped_in[node, operation.resource] = _transition(operation)

    def _follow_migration(self, node: str, operation: Operation) -> None:
        """Check that `migrate_from`, which may start the guest, follows a `migrate_to` toward the same node."""
        guest = operation.resource
        if operation.action == "migrate_to":
            self._sent_to[guest] = operation.meta["CRM_meta_migrate_target"]
        elif operation.action == "migrate_from" and self._sent_to.get(guest) != node and self.scenario.is_exclusive:
            others = _others(self._holders.get(guest, []), node)
            if others:
                self.fail(1, f"migrate_from of {guest} begins on {node} without a migrate_to, while {others} has it")

    def _monitored(self, node: str, operation: Operation) -> None:
        """A recurring operation whose result counts for nothing is repeated without a pause."""
        one = (node, operation.resource, operation.transition_key)
        ended = self._monitored_at.get(one)
        hurries = ended is not None and self.world.now - ended < operation.interval_ms // 4
        self._hurried[one] = self._hurried[one] + 1 if hurries else 0
        if self._hurried[one] >= HURRIED_MAX:
            self.fail(6, f"{operation.action} of {operation.resource} on {node} runs without a pause: no result counts")

    def ended(self, node: str, operation: Operation) -> None:
        """An agent ended."""
        if operation.interval_ms:
            self._monitored_at[(node, operation.resource, operation.transition_key)] = self.world.now

    def activated(self, node: str, resource: str, in_maintenance: Callable[[str], bool] = lambda _: False) -> None:
        """A start begins: nobody else may have the resource, nor be taken for having it."""
        if resource == CLONED and self.scenario.features:
            return
        holders = self._holders.setdefault(resource, [])
        claims = self._claims.setdefault(resource, [])
        if node not in holders:
            holders.append(node)
        if node not in claims:
            claims.append(node)
        before = self._last_holder.get(resource)
        if before is not None and before != node:
            self.world.reached["takeovers"] += 1
        self._last_holder[resource] = node
        left = self._left.get(resource, node)
        if left != node and self._may_know(node, left):
            self.fail(8, f"{resource} is started on {node}, but {left} left it running when its software was stopped")
        if remotes := _others([each for each in holders if each in self.scenario.remotes], node):
            self.fail(16, f"{resource} is started on {node} while {remotes} still has it")
        unreachable = (self._is_out_of_reach(each, node, resource, in_maintenance) for each in holders if each != node)
        if not self.scenario.is_exclusive or (not self.scenario.fencing and all(unreachable)):
            if len(holders) > 1:
                self.were_twice.add(resource)
            return
        if len(holders) > 1:
            self.fail(1, f"{resource} is started on {node} while {_others(holders, node)} still has it")
        if self.scenario.fencing and len(claims) > 1:
            text = f"{resource} is started on {node}, but that {_others(claims, node)} is down was not confirmed"
            self.fail(5, text)

    def _is_out_of_reach(self, holder: str, node: str, resource: str, in_maintenance: Callable[[str], bool]) -> bool:
        """Return whether maintenance keeps a resource running on a holder that looks powered off to the other node."""
        view = self._membership.view_of(node)
        if view is None or holder in view.names:
            return False
        if any(each == holder and resource in (name, promotion_of(name)) for name, each in self._left.items()):
            return not self._may_know(node, holder)
        return in_maintenance(holder)

    def departs(self, node: str, guest: str) -> None:
        """A live migration begins: no other host may have the guest, nor a part of it."""
        self.world.reached["live migrations"] += 1
        others = _others(self._holders.get(guest, []), node)
        if others and self.scenario.is_exclusive:
            self.fail(1, f"{guest} migrates from {node} while {others} has it")

    def arrived(self, node: str, guest: str) -> None:
        """A host has a guest, or a part of it, without having done anything."""
        for table in (self._holders, self._claims):
            if node not in table.setdefault(guest, []):
                table[guest].append(node)
        self._last_holder[guest] = node
        self._late_report_to.pop(guest, None)
        if self._last_action.get((node, guest)) == "stop":
            self._unnoticed.add((node, guest))
        if (node, guest) in self._stopped_in:
            self._overtook[node, guest] = self._stopped_in[node, guest]

    def reported_late(self, guest: str, dc: str) -> None:
        """Record that the DC with this UUID received a result that no transition expected."""
        self._late_report_to[guest] = dc

    def start_was_lost(self, device: str, transition: int, dc: str) -> None:
        """Record that a transition was computed while the start of a device was pending on a lost node."""
        self._lost_starts.add((device, transition, dc))

    def started_again(self, node: str, operation: Operation) -> None:
        """Check a start that begins where the resource already runs. Three cases are not the DC's fault.

        - Without fencing, a guest from a lost source arrived between the stop and the start of one transition.
        - Without fencing, the source reported that late arrival to another DC, which was lost before it acted.
        - The resource is a fencing device whose start was pending on a lost node. Its starts wait for no fencing.
        """
        one = (node, operation.resource)
        stop, start = self._overtook.get(one), _transition(operation)
        told = self._late_report_to.get(operation.resource)
        raced = not self.scenario.fencing and stop is not None and (stop == start or told not in (None, start[1]))
        repeated = operation.agent.standard == "stonith" and (operation.resource, *start) in self._lost_starts
        if one not in self._lied and not raced and not repeated:
            self.fail(
                6, f"{operation.resource} is started on {node}, where it runs already ({operation.transition_key})"
            )

    def started_beside(self, node: str, resource: str) -> None:
        """A start begins where an earlier one of it goes on, since its stop did not reach it."""
        self.fail(1, f"{resource} is started on {node}, where it is still active from before a stop that was good")

    def stopped(self, node: str, resource: str, *, heard: bool) -> None:
        """A stop ended well; `heard`: a DC hears of it. A probe that finds nothing counts as well."""
        self._lied.discard((node, resource))
        _remove(self._holders, resource, node)
        if self._left.get(resource) == node:
            del self._left[resource]
        if heard:
            _remove(self._claims, resource, node)

    def gone(self, node: str, resource: str) -> None:
        """It is not active any more, and nobody knows: it crashed, or its node lost its power."""
        _remove(self._holders, resource, node)

    def lied(self, node: str, resource: str) -> None:
        """An agent said that it is not active although it is: what follows is not the cluster's doing."""
        self._lied.add((node, resource))
        _remove(self._holders, resource, node)
        _remove(self._claims, resource, node)

    def told(self, node: str, active: Collection[str]) -> None:
        """A node told its state when it joined: it claims no more than it has, and a boot has ended what it left."""
        for resource, claims in self._claims.items():
            if node in claims and resource not in active:
                claims.remove(node)
        self._left = {name: holder for name, holder in self._left.items() if holder != node or name in active}

    def left(self, life: Member, active: Collection[str]) -> None:
        """A node says goodbye, and leaves this running. Of a life that came into no view nobody learns anything."""
        node = life.name
        for resource, claims in self._claims.items():
            if node in claims and resource not in active:
                claims.remove(node)
        view = self._membership.view_of(node)
        if view is None or life not in view.members:
            return
        self._told[node] = frozenset(view.names), max(0, len(self._membership.majorities) - 1)
        for resource in active:
            if not self.scenario.fencing and (node, resource) in self._unnoticed:
                continue  # only fencing keeps a guest from a host that has stopped it and gone
            self._left[resource] = node
            self.world.reached["resources left running"] += 1

    def _may_know(self, node: str, left: str) -> bool:
        """Whether anybody in a node's view was there when another one left. Of two nodes one may have been off; without
        fencing it can't know then. Nor where a majority went on without all of them: its CIB replaces theirs."""
        view = self._membership.view_of(node)
        told, since = self._told.get(left, (frozenset(), 0))
        if not self.scenario.fencing and any(told.isdisjoint(one.names) for one in self._membership.majorities[since:]):
            return False
        return view is not None and not told.isdisjoint(view.names)

    def down(self, node: str) -> None:
        """A fence device confirmed that a node is down."""
        self._left = {resource: holder for resource, holder in self._left.items() if holder != node}
        for claims in self._claims.values():
            if node in claims:
                claims.remove(node)


def promotion_of(resource: str) -> str:
    """The name under which its promoted role is held and claimed, by one instance at a time."""
    return f"the promoted {inner_name(resource)[0]}"


def is_ordered(operation: Operation) -> bool:
    """Whether a DC ordered it, in a transition; what a node does by itself has a key of none."""
    return bool(operation.transition_key) and not operation.transition_key.startswith("0:0:")


def _transition(operation: Operation) -> tuple[int, str]:
    key = TransitionKey.parse(operation.transition_key)
    return (0, "") if key is None else (key.transition, key.uuid)


def _remove(table: dict[str, list[str]], resource: str, node: str) -> None:
    if node in table.get(resource, ()):
        table[resource].remove(node)


def _others(names: list[str], but: str) -> str:
    return ", ".join(name for name in names if name != but)
