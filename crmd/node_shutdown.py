"""Shuts the local node down cleanly: managed resources move away, and unmanaged ones are left running.

The node sets its `shutdown` attribute, so the scheduler moves its resources and then schedules do_shutdown. If no DC
responds in time, the node stops its resources itself (`crmd.member.local_resource_stop`).
"""

from __future__ import annotations

import shlex
from collections.abc import Callable
from typing import Never

from cib.typed_views.unmanaged_resources import unmanaged_among
from cib.values.attribute_names import promotion_score_name
from crmd.events import ControllerSettings, ToHeartbeat
from crmd.local_cib_replica import LocalReplica, MarkWrite, NodeWrite
from crmd.member.dc_follower import Follower, LetGo
from crmd.member.local_executor import LocalExecutor
from crmd.member.local_resource_stop import LEAVE_TIMER, EverythingStopped
from crmd.member.membership import KnownMembership
from crmd.outbox import Outbox
from crmd.peer_messages import OrderDone
from crmd.recorded.cib_view import CibView
from crmd.recorded.left_running import LeftResource, to_text
from heartbeat.messages import Reset, StopReady, StopWaits
from ipc.time_units import Milliseconds


class NodeShutdown:
    """Tracks the local node's shutdown request and the resources that it leaves running."""

    def __init__(
        self,
        outbox: Outbox[Never],
        settings: ControllerSettings,
        membership: KnownMembership,
        node: LocalExecutor,
        member: Follower,
        cib: CibView,
        local_replica: LocalReplica,
        all_joined: Callable[[], bool],
    ) -> None:
        """Create the component that shuts this node down.

        `all_joined` returns whether all members have answered the DC's join offer.
        """
        self._outbox = outbox
        self._me = settings.node
        self._bound_ms = settings.leave_bound_ms
        self._membership = membership
        self._node = node
        self._member = member
        self._cib = cib
        self._local_replica = local_replica
        self._all_joined = all_joined
        self.reason = ""
        """The reason for the shutdown, or empty if none was requested."""
        self.due = False
        """Whether the node is ready to leave the cluster."""
        self.left_running: tuple[str, ...] = ()
        """The resources that keep running after the node has left."""
        self._asked_at = Milliseconds(0)
        self._let_go_by: LetGo | None = None
        """The permission to leave, held while the left-running mark is written. Its key is empty if no DC sent it."""
        self._leaves: tuple[LeftResource, ...] = ()
        """The resources in the most recently written left-running mark."""
        self._reported_progress = ""
        self._was_dc = False

    def cancel(self) -> None:
        """Cancel the shutdown request because the heartbeat daemon that sent it has died."""
        self.reason, self.due, self.left_running = "", False, ()

    # Requesting the shutdown

    def request(self, reason: str, now: Milliseconds) -> None:
        """Begin shutting this node down."""
        if not self.reason:
            self._asked_at = now
        self.reason = reason or "shutdown requested"
        self._outbox.note("notice", "stop.asked", f"this node is shutting down: {self.reason}")
        self._wait(now)
        if self._member.serving:
            self._write_request(now)
        if self._membership.view is None or self._me not in self._cib.node_names():
            # No DC can receive the request, or the scheduler does not know this node, so do not wait.
            self._node.local_stop.begin(f"this node is shutting down: {self.reason}")

    def _write_request(self, now: Milliseconds) -> None:
        self._local_replica.write(NodeWrite(), tuple(self._cib.request_shutdown(self._me)), now)

    def _limit(self) -> Milliseconds | None:
        """Return the shutdown-escalation deadline, after which this node stops waiting for the DC."""
        bound = self._cib.options().shutdown_escalation_ms
        return Milliseconds(self._asked_at + bound) if bound else None

    def _wait(self, now: Milliseconds) -> None:
        wait, limit = now + self._bound_ms, self._limit()
        self._outbox.timer(LEAVE_TIMER, min(wait, limit) if limit is not None and limit > now else wait)

    def on_timer(self, now: Milliseconds) -> None:
        """Repeat or escalate the shutdown request when `LEAVE_TIMER` expires.

        The request is repeated because it may have been lost with a previous DC. If there is no DC, or
        shutdown-escalation has expired, the node stops its resources itself.
        """
        limit = self._limit()
        over = limit is not None and limit <= now
        # A lone node need not wait: no other node can take its resources or fence it after a failed stop.
        alone = self._membership.names == (self._me,)
        if over or (alone and self._node.active.stop_failed()):
            late = "shutdown-escalation expired before the cluster had moved all resources"
            reason = f"{late if over else 'a stop failed and no other node is online'}: {self.reason}"
            self._node.local_stop.begin(reason, self._may_stay())
            self._wait(now)
        elif self._member.serving:
            self._write_request(now)
            self._wait(now)
        else:
            self._node.local_stop.begin(f"there is no DC to move the resources: {self.reason}")

    def _may_stay(self) -> frozenset[str] | None:
        """Return the resources that may be left running when this node shuts down: unmanaged resources, and those that
        failed to stop.

        Leaving them running requires a CIB record that stops other nodes from starting them. Return None if that record
        cannot be used, because this node or another member has not joined the DC.
        """
        if not self._member.serving or not self._all_joined():
            return None
        active = unmanaged_among(self._cib.document, self._me, self._node.active.names())
        return frozenset((*active, *self._node.active.stop_failed()))

    def report_progress(self, *, gone: bool) -> None:
        """Report to `heartbeat stop` what the shutdown is waiting for, whenever that changes."""
        waits = self._waits() if self.reason and not gone else ""
        if waits and waits != self._reported_progress:
            self._outbox.put(ToHeartbeat(StopWaits(waits)))
        self._reported_progress = waits

    def _waits(self) -> str:
        names = ", ".join(name for name, _ in self._node.active.services()) or "nothing"
        bound = self._cib.options().shutdown_escalation_ms
        following = f"; after {bound // 1000} s this node will stop the remaining resources itself" if bound else ""
        failed = ", ".join(self._node.active.stop_failed())
        reason = f" because the stop of {failed} failed (run 'crm resource cleanup' to retry it)" if failed else ""
        return f"{names} still running on this node{reason}{following}"

    # Leaving

    def everything_stopped(self, stopped: EverythingStopped, now: Milliseconds) -> None:
        """Continue the shutdown after this node has stopped as many resources as it could by itself."""
        if self.reason and stopped.may_go_on and self._member.serving:
            self.let_go(LetGo(self._member.term.dc, "", leave_running=True), now)
        else:
            self.due = self.due or bool(self.reason)

    def let_go(self, by: LetGo, now: Milliseconds) -> None:
        """Leave the cluster, now that all managed resources on this node have stopped.

        If other resources are still running here, first record them in the CIB and wait until the other nodes have
        stored that record. It prevents them from starting those resources a second time.
        """
        scores = self._cib.transient(self._me)
        self._was_dc = by.dc == self._me
        self._leaves = tuple(
            LeftResource(name, promoted, scores.get(promotion_score_name(name), ""))
            for name, promoted in self._node.active.services()
        )
        if self._leaves and by.leave_running:
            self._let_go_by = by
            mark = self._cib.leave_running(self._me, self._leaves)
            self._local_replica.write(MarkWrite(by.key), tuple(mark), now, force=True)
            return
        if self._leaves:
            names = ", ".join(left.id for left in self._leaves)
            text = (
                f"stopping {names} instead of leaving it running: another member has not joined the DC, "
                "and could start it a second time"
            )
            self._outbox.note("warning", "leave.stops_all", text)
        self._leave(by, ())

    def mark_written(self, key: str, refusal: str, now: Milliseconds) -> None:
        """Continue the shutdown after the attempt to record in the CIB which resources this node leaves running.

        If the write failed, `refusal` is the error message.
        """
        by = self._let_go_by
        if by is None or by.key != key:
            return
        self._let_go_by = None
        if refusal:
            text = f"cannot record in the CIB which resources this node leaves running: {refusal}"
            self._outbox.note("error", "leave.unmarked", text)
            self._answer(by, OrderDone(key, "failed", text))
        elif self._node.active.services() != tuple((left.id, left.promoted) for left in self._leaves):
            self.let_go(by, now)
        else:
            self._leave(by, tuple(left.id for left in self._leaves))

    def _leave(self, by: LetGo, leave: tuple[str, ...]) -> None:
        self.left_running = leave
        if leave:
            text = f"these resources are unmanaged or could not be stopped, and are left running: {', '.join(leave)}"
            self._outbox.note("notice", "leave.running", text, resources=len(leave))
            self._warn_without_quorum()
        self._answer(by, OrderDone(by.key, "done"))
        self.due = True

    def _warn_without_quorum(self) -> None:
        """Log a warning if this node leaves resources running while it has no quorum and fencing is disabled.

        A quorate partition would not know about these resources and could start them again.
        """
        lost = set(self._cib.voters) - {*self._membership.names, *self._membership.left}
        if lost and not self._membership.quorum.quorate and not self._cib.options().stonith_enabled:
            text = (
                f"This node has no quorum and fencing is off, so {', '.join(sorted(lost))} may start the resources "
                f"left running here. Before maintenance ends, start {self._me} again, or run this on a node with "
                f"quorum: crm_attribute -N {self._me} -n left-running -v {shlex.quote(to_text(self._leaves))}"
            )
            self._outbox.note("warning", "leave.no_quorum", text)

    def stop_ready_message(self, view: int) -> StopReady:
        """Return the final message to the cluster stack, which lists the resources that may still run on this node."""
        return StopReady(self.left_running, view, self._node.active.awaited(), self._was_dc)

    def _answer(self, by: LetGo, answer: OrderDone) -> None:
        if by.key:
            self._outbox.send(by.dc, answer)

    def fenced_alive(self, reason: str) -> None:
        """Handle the notification that this node was fenced although it is still running. Reboot, or only stop the
        cluster software if so configured.

        A node can survive storage fencing or a misconfigured fence device. It must not continue, because other nodes
        are about to start its resources.
        """
        if self.due:
            return
        self.due = self._cib.options().fencing_reaction == "stop"
        if not self.due:
            self._outbox.put(ToHeartbeat(Reset(reason)))
            return
        self.reason = reason
        self._outbox.note("critical", "node.fenced_alive", f"{reason}: stopping all resources and leaving the cluster")
