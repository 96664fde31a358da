"""Checks single-dc: executors accept actions only from the one current DC, and only with quorum."""

from __future__ import annotations

from heartbeat.packets import ViewId, view_id
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.checks.membership import MembershipWatch
from lab.simulator.inspection import ProcessView
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from lrmd.messages import Cancel, Execute, Forget, Operation, OrderStamp

ENDS = ("stop", "monitor", "demote")
"""The actions that are allowed without quorum."""


class SingleDcWatch(Watch):
    """Checks every action request that an executor accepts."""

    def __init__(self, world: World, scenario: Scenario, membership: MembershipWatch) -> None:
        super().__init__(world, scenario)
        self._membership = membership
        self._acting: dict[tuple[ViewId, int], tuple[str, int]] = {}
        """For each election round, its DC and the time at which its first request was accepted."""
        self._newest: dict[str, OrderStamp] = {}
        self._controllers: dict[str, tuple[ProcessView, int]] = {}

    def controller_begins(self, node: str, controller: ProcessView) -> None:
        """Record that a new controller, which knows no earlier election round, has connected."""
        self._controllers[node] = (controller, self.world.now)

    def restored(self, node: str) -> None:
        """Forget a node's earlier DCs, because a node with a restored disk may repeat view numbers."""
        self._newest.pop(node, None)
        self._acting = {key: dc for key, dc in self._acting.items() if key[0].coordinator != node}

    def forwarded(self, node: str, order: Execute | Cancel | Forget, serves: str) -> None:
        """Check that a member forwards requests only from its own DC, which is `serves` (empty if it has none)."""
        if order.stamp.view and serves not in ("", order.stamp.dc):
            self.fail(
                Invariant.SINGLE_DC,
                f"{node} follows the DC {serves}, but executes a request from {order.stamp.dc}: {order.stamp}",
            )

    def taken(self, node: str, order: Execute | Cancel | Forget, told_view: int) -> None:
        """Check a request that an executor accepts. `told_view` is the executor's current view number, or 0."""
        stamp = order.stamp
        ends = not isinstance(order, Execute) or order.operation.action == "stop"
        if stamp.view == 0:
            if not ends:
                self.fail(Invariant.SINGLE_DC, f"{node} runs an action that no DC requested: {order}")
            return
        # Without a view, all resources must stop, so a stop is accepted from any sender.
        if told_view == 0 and ends:
            return
        if stamp.view < told_view or told_view == 0:
            self.fail(
                Invariant.SINGLE_DC, f"{node} accepts a request from view {stamp.view} in view {told_view}: {order}"
            )
        newest = self._newest.setdefault(node, stamp)
        if (stamp.view, stamp.round) < (newest.view, newest.round):
            self.fail(Invariant.SINGLE_DC, f"{node} accepts a request from {stamp} after one from {newest}")
        self._newest[node] = stamp
        self._is_of_the_only_dc(node, stamp)
        if isinstance(order, Execute) and _needs_quorum(order.operation):
            self._has_quorum(node, order)

    def _is_of_the_only_dc(self, node: str, stamp: OrderStamp) -> None:
        view = self._membership.find(node, stamp.view)
        if view is None:
            self.fail(
                Invariant.SINGLE_DC, f"{node} accepts a request from a view of which it was never a member: {stamp}"
            )
        if stamp.dc not in view.names:
            self.fail(Invariant.SINGLE_DC, f"{node} accepts a request from {stamp.dc}, which is not in {view}")
        term = (view_id(view), stamp.round)
        dc, since = self._acting.setdefault(term, (stamp.dc, self.world.now))
        if dc == stamp.dc:
            return
        (first, first_at), (_, second_at) = self._controllers[dc], self._controllers[stamp.dc]
        if (first.alive and first_at <= since) or second_at <= since:
            self.fail(
                Invariant.SINGLE_DC,
                f"{node} accepts requests from {stamp.dc} and {dc}, both DC of {view}, round {stamp.round}",
            )
        self._acting[term] = (stamp.dc, self.world.now)  # The first DC died before the second could learn of it.

    def _has_quorum(self, node: str, order: Execute) -> None:
        """Check that a request comes from a view with quorum.

        Two native nodes are exempt, because they rely on fencing.
        """
        if not self.scenario.is_known_safe:
            return
        view = self._membership.find(node, order.stamp.view)
        is_pair = len(self.scenario.nodes) == 2 and self.scenario.corosync is None
        if view is None or is_pair or self.scenario.no_quorum_policy != "stop":
            return
        if not self._membership.has_quorum(view):
            action, resource = order.operation.action, order.operation.resource
            self.fail(Invariant.SINGLE_DC, f"{node} accepts {action} of {resource} in a view without quorum: {view}")


def _needs_quorum(operation: Operation) -> bool:
    """Return whether an operation needs quorum. A clone notification is part of the action that it announces."""
    action = operation.meta.get("CRM_meta_notify_operation") if operation.action == "notify" else operation.action
    return action not in ENDS
