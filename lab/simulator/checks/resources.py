"""Checks that a resource is never started while another node has it or may have it.

A *holder* is a node on which the resource is really active. A *claim* means that the cluster must assume so. A node
claims a resource from its start until a requested stop, a join that reports it inactive, a clean leave, or a confirmed
fencing. A start while another node holds the resource violates single-active. A start while another node only claims it
violates exclusive-claim, even if no harm results.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection

from crmd.recorded.transition_actions import TransitionKey
from heartbeat.messages import Member
from lab.simulator.bundles import CLONED
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.checks.membership import MembershipWatch
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from lrmd.action_types import RELOAD_SERVICE
from lrmd.messages import Operation, inner_name

HURRIED_MAX = 4
"""The limit on consecutive monitors that run without their interval. A pause or an executor crash can cause one."""


class ResourceWatch(Watch):
    """Tracks the holders and claims of every resource, and checks each agent operation against them."""

    def __init__(self, world: World, scenario: Scenario, membership: MembershipWatch) -> None:
        super().__init__(world, scenario)
        self._membership = membership
        self._holders: dict[str, list[str]] = {}
        self._claims: dict[str, list[str]] = {}
        self._last_holder: dict[str, str] = {}
        self.were_twice: set[str] = set()
        """The resources that were active on two nodes in a situation that no invariant covers."""
        self._performed: set[tuple[str, str]] = set()
        self._lied: set[tuple[str, str]] = set()
        self._left: dict[str, str] = {}
        """For each resource, the node that left it running when its cluster services stopped."""
        self._told: dict[str, tuple[frozenset[str], int]] = {}
        """For each such node, the members that saw it leave, and the index of the latest majority view at that time."""
        self._last_action: dict[tuple[str, str], str] = {}
        self._unnoticed: set[tuple[str, str]] = set()
        """The (node, guest) pairs where the guest arrived after a stop and no agent has run for it since."""
        self._stopped_in: dict[tuple[str, str], tuple[int, str]] = {}
        """The transition of the last requested stop, by node and resource."""
        self._overtook: dict[tuple[str, str], tuple[int, str]] = {}
        """The entries of `_stopped_in` whose guest has arrived since and has not been monitored."""
        self._late_report_to: dict[str, str] = {}
        self._lost_starts: set[tuple[str, int, str]] = set()
        self._sent_to: dict[str, str] = {}
        """The target of each guest's last `migrate_to`."""
        self._monitored_at: dict[tuple[str, str, str], int] = {}
        self._hurried: Counter[tuple[str, str, str]] = Counter()

    def began(self, node: str, operation: Operation, running: Collection[str]) -> None:
        """Check that a new operation is the only one for its resource and has not been executed before."""
        if operation.resource and operation.resource in running:
            self.fail(
                Invariant.EXACTLY_ONCE,
                f"{operation.action} of {operation.resource} on {node} begins while another operation runs",
            )
        if operation.action == "monitor" and self._left.get(operation.resource) == node:
            del self._left[operation.resource]  # The resource is monitored again, so the other invariants apply.
        self._follow_migration(node, operation)
        follows_reload = self._last_action.get((node, operation.resource)) == RELOAD_SERVICE
        self._last_action[node, operation.resource] = operation.action
        self._unnoticed.discard((node, operation.resource))
        if operation.action == "monitor":
            self._overtook.pop((node, operation.resource), None)
        key = operation.transition_key
        if operation.action in ("monitor", "stop"):
            # If the parameters have changed, one probe or stop can run with both the old and the new ones.
            key += f" {operation.action} {sorted(operation.parameters.items())}"
            if follows_reload and (node, operation.transition_key) in self._performed:
                key += " after the reload"  # A reload includes one probe before it and one after it.
        if operation.interval_ms:
            self._monitored(node, operation)
            return
        if not is_ordered(operation):
            return
        if (node, key) in self._performed:
            self.fail(
                Invariant.EXACTLY_ONCE,
                f"{operation.action} of {operation.resource} ({key}) is executed twice on {node}",
            )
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
                self.fail(
                    Invariant.SINGLE_ACTIVE,
                    f"migrate_from of {guest} begins on {node} without a migrate_to, while {others} has it",
                )

    def _monitored(self, node: str, operation: Operation) -> None:
        """Check that a recurring operation keeps its interval. It repeats at once if its result is discarded."""
        one = (node, operation.resource, operation.transition_key)
        ended = self._monitored_at.get(one)
        hurries = ended is not None and self.world.now - ended < operation.interval_ms // 4
        self._hurried[one] = self._hurried[one] + 1 if hurries else 0
        if self._hurried[one] >= HURRIED_MAX:
            self.fail(
                Invariant.EXACTLY_ONCE,
                f"{operation.action} of {operation.resource} on {node} repeats without waiting for its interval",
            )

    def ended(self, node: str, operation: Operation) -> None:
        """Record the end of an agent operation."""
        if operation.interval_ms:
            self._monitored_at[(node, operation.resource, operation.transition_key)] = self.world.now

    def activated(self, node: str, resource: str, in_maintenance: Callable[[str], bool] = lambda _: False) -> None:
        """Record a start, and check that no other node holds or claims the resource."""
        if not self.scenario.is_known_safe:
            return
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
            self.fail(
                Invariant.LEFT_RUNNING,
                f"{resource} is started on {node}, but {left} left it running when its software was stopped",
            )
        if remotes := _others([each for each in holders if each in self.scenario.remotes], node):
            self.fail(Invariant.REMOTE_SINGLE_ACTIVE, f"{resource} is started on {node} while {remotes} still has it")
        unreachable = (self._is_out_of_reach(each, node, resource, in_maintenance) for each in holders if each != node)
        if not self.scenario.is_exclusive or (not self.scenario.fencing and all(unreachable)):
            if len(holders) > 1:
                self.were_twice.add(resource)
            return
        if len(holders) > 1:
            self.fail(
                Invariant.SINGLE_ACTIVE, f"{resource} is started on {node} while {_others(holders, node)} still has it"
            )
        if self.scenario.fencing and len(claims) > 1:
            text = f"{resource} is started on {node} before {_others(claims, node)} is confirmed down"
            self.fail(Invariant.EXCLUSIVE_CLAIM, text)

    def _is_out_of_reach(self, holder: str, node: str, resource: str, in_maintenance: Callable[[str], bool]) -> bool:
        """Return whether maintenance keeps a resource running on a holder that looks powered off to the other node."""
        view = self._membership.view_of(node)
        if view is None or holder in view.names:
            return False
        if any(each == holder and resource in (name, promotion_of(name)) for name, each in self._left.items()):
            return not self._may_know(node, holder)
        return in_maintenance(holder)

    def departs(self, node: str, guest: str) -> None:
        """Check that no other host has any part of a guest whose live migration begins."""
        if not self.scenario.is_known_safe:
            return
        self.world.reached["live migrations"] += 1
        others = _others(self._holders.get(guest, []), node)
        if others and self.scenario.is_exclusive:
            self.fail(Invariant.SINGLE_ACTIVE, f"{guest} migrates from {node} while {others} has it")

    def arrived(self, node: str, guest: str) -> None:
        """Record that a guest, or a partial copy of it, has arrived on a host by live migration."""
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
        if not self.scenario.is_known_safe:
            return
        one = (node, operation.resource)
        stop, start = self._overtook.get(one), _transition(operation)
        told = self._late_report_to.get(operation.resource)
        raced = not self.scenario.fencing and stop is not None and (stop == start or told not in (None, start[1]))
        repeated = operation.agent.standard == "stonith" and (operation.resource, *start) in self._lost_starts
        if one not in self._lied and not raced and not repeated:
            self.fail(
                Invariant.EXACTLY_ONCE,
                f"{operation.resource} is started on {node}, where it runs already ({operation.transition_key})",
            )

    def started_beside(self, node: str, resource: str) -> None:
        """Report a start on a node where an earlier instance survived its stop."""
        self.fail(
            Invariant.SINGLE_ACTIVE,
            f"{resource} is started on {node}, where an earlier instance survived a successful stop",
        )

    def stopped(self, node: str, resource: str, *, heard: bool) -> None:
        """Record a successful stop or a negative probe. The claim ends only if a DC receives the result (`heard`)."""
        self._lied.discard((node, resource))
        _remove(self._holders, resource, node)
        if self._left.get(resource) == node:
            del self._left[resource]
        if heard:
            _remove(self._claims, resource, node)

    def gone(self, node: str, resource: str) -> None:
        """Record that a resource has crashed or lost power. Its node's claim remains."""
        _remove(self._holders, resource, node)

    def lied(self, node: str, resource: str) -> None:
        """Exempt a resource from the checks because its agent wrongly reported it as stopped."""
        self._lied.add((node, resource))
        _remove(self._holders, resource, node)
        _remove(self._claims, resource, node)

    def told(self, node: str, active: Collection[str]) -> None:
        """Limit a node's claims and left-running resources to those that it reported as active in a join."""
        for resource, claims in self._claims.items():
            if node in claims and resource not in active:
                claims.remove(node)
        self._left = {name: holder for name, holder in self._left.items() if holder != node or name in active}

    def left(self, incarnation: Member, active: Collection[str]) -> None:
        """Record a clean leave and the resources left running. Peers learn nothing from a node that was in no view."""
        node = incarnation.name
        for resource, claims in self._claims.items():
            if node in claims and resource not in active:
                claims.remove(node)
        view = self._membership.view_of(node)
        if view is None or incarnation not in view.members:
            return
        self._told[node] = frozenset(view.names), max(0, len(self._membership.majorities) - 1)
        for resource in active:
            if not self.scenario.fencing and (node, resource) in self._unnoticed:
                continue  # Only fencing prevents a guest from arriving after its target's last stop.
            self._left[resource] = node
            self.world.reached["resources left running"] += 1

    def _may_know(self, node: str, left: str) -> bool:
        """Return whether any member of a node's view witnessed the leave of the node `left`.

        Without fencing, that knowledge is lost if a majority continued without all the witnesses, because the
        majority's CIB replaces theirs.
        """
        view = self._membership.view_of(node)
        told, since = self._told.get(left, (frozenset(), 0))
        if not self.scenario.fencing and any(told.isdisjoint(one.names) for one in self._membership.majorities[since:]):
            return False
        return view is not None and not told.isdisjoint(view.names)

    def down(self, node: str) -> None:
        """Clear the claims of a node that is confirmed to be down."""
        self._left = {resource: holder for resource, holder in self._left.items() if holder != node}
        for claims in self._claims.values():
            if node in claims:
                claims.remove(node)


def promotion_of(resource: str) -> str:
    """Return the name under which a resource's promoted role is tracked as a separate resource."""
    return f"the promoted {inner_name(resource)[0]}"


def is_ordered(operation: Operation) -> bool:
    """Return whether an operation belongs to a DC's transition rather than being a node's own action."""
    return bool(operation.transition_key) and not operation.transition_key.startswith("0:0:")


def _transition(operation: Operation) -> tuple[int, str]:
    key = TransitionKey.parse(operation.transition_key)
    return (0, "") if key is None else (key.transition, key.uuid)


def _remove(table: dict[str, list[str]], resource: str, node: str) -> None:
    if node in table.get(resource, ()):
        table[resource].remove(node)


def _others(names: list[str], but: str) -> str:
    return ", ".join(name for name in names if name != but)
