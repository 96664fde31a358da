"""Routes client requests in the controller's core: answers them locally, writes the CIB, or forwards them to the DC.

Each request is answered exactly once. If the DC changes, repeatable requests are resent to the new one. A fencing
request is never resent. The previous DC completes it and reports the result, or the client is told that the outcome is
unknown.

A request that other members must answer waits during an election, until the new DC reports that they have joined.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

import msgspec

from cib.access.acls import Subject, may_change_status
from cib.configuration import known_node_id, voteless_nodes
from cib.errors import CibError
from cib.operations import read
from cib.replica_messages import Outcome
from cib.requests import Request as CibRequest
from cib.values.attribute_names import DELAY
from crmd.dc.ha_cf_rollout import NOT_ALL
from crmd.events import ClientAsked, ToClient, ToExecutor
from crmd.member.executor_requests import ExecutorRequests
from crmd.member.membership import KnownMembership
from crmd.messages import (
    ApplyCib,
    ChangeFiles,
    CheckFencing,
    CibApplied,
    CibContent,
    CleanupResource,
    ClientReply,
    ClientRequest,
    ConfirmFenced,
    Done,
    Failed,
    Fence,
    InspectNode,
    Metadata,
    NodeTask,
    QueryNode,
    ReadIncidents,
    ReadMetadata,
    ReadOutput,
    ReloadResource,
    RunCommand,
    UpdateAttribute,
    WaitIdle,
)
from crmd.outbox import Outbox, TellDc
from crmd.peer_messages import Forward, ForwardAnswer
from crmd.recorded.attribute_delays import set_delay, stored_delay_ms
from crmd.recorded.cib_view import CibView
from crmd.timers import Timer, TimerOwner
from ipc import exit_codes
from ipc.change_intent import Intent
from ipc.time_units import Milliseconds
from lrmd.messages import AgentName, OperationStatus, Ran, RunOnce

WAIT_TIMER = Timer(TimerOwner.TOOLS, "wait")
ELECTION_WAIT_MS = 10_000
"""How long a request waits for the members to join a DC."""
METADATA_TIMEOUT_MS = 30_000
NUMBER_BITS = 20
"""The shift that turns the controller's start time in milliseconds into its first request number."""
OPEN_MAX = 10_000
"""The maximum number of unanswered requests. The quotas in `crmd.serving.client_quotas` are lower."""


class ToolWrite(msgspec.Struct, frozen=True, tag=True):
    """Asks the controller to write to the CIB on behalf of a client.

    It carries the number of the client's request, so that the result can be returned to that client.
    """

    number: int
    requests: tuple[CibRequest, ...]
    user: str
    program: str
    force: bool
    intent: Intent | None = None


@dataclass(slots=True)
class _Open:
    client: int
    request: ClientRequest
    user: str
    asker: str
    dc: str
    """The DC to which the request was forwarded, or empty if there was no DC."""


def _not_all_joined(request: ClientRequest, action: str) -> Failed:
    text = f"cannot {action}, because not all members have joined the DC; check 'crm status' and try again"
    return Failed(request.id, exit_codes.UNAVAILABLE, text)


class ToolRequests:
    """Tracks the unanswered requests of this node's clients."""

    def __init__(
        self,
        outbox: Outbox[ToolWrite],
        me: str,
        incarnation: int,
        cib: CibView,
        membership: KnownMembership,
        open_orders: ExecutorRequests,
        all_joined: Callable[[], bool],
        is_recorded: Callable[[], bool] = lambda: True,
    ) -> None:
        """Create the tracker of local clients' requests.

        Request numbers start from `incarnation`, which is different each time the controller starts. A late reply from
        the DC to a request from before a restart therefore cannot match a new request.

        The callback `all_joined` returns whether all members have answered the DC's join offer. The callback
        `is_recorded` returns whether the DC has finished waiting for them.
        """
        self._outbox = outbox
        self._me = me
        self._cib = cib
        self._membership = membership
        self._open_orders = open_orders
        self._all_joined = all_joined
        self._is_recorded = is_recorded
        self._open: dict[int, _Open] = {}
        self._deferred: dict[int, ClientAsked] = {}
        """The requests that wait for the end of an election. They have not been sent, so they are not in `_open`."""
        self._dc = ""
        self._resend_due = False
        self._last = incarnation << NUMBER_BITS
        self._dampened: dict[int, Forward] = {}
        """The dampened updates that were confirmed to their clients but that no DC has written yet."""
        self._metadata: dict[int, int] = {}
        """The client request number of each pending meta-data call, by lrmd request number."""

    def next_number(self) -> int:
        """Allocate a request number that is unique on this node."""
        self._last += 1
        return self._last

    def submit(self, event: ClientAsked, now: Milliseconds) -> None:
        """Handle a client's request locally, or forward it to the responsible node."""
        if len(self._open) + len(self._deferred) >= OPEN_MAX:
            text = "too many requests are pending, try again later"
            self._outbox.put(ToClient(event.client, Failed(event.request.id, exit_codes.TIMEOUT, text)))
            return
        number = self.next_number()
        if self._membership.names and not self._has_joined and self._lacks_members(event.request):
            self._deferred[number] = event
            self._outbox.timer(WAIT_TIMER.of(number), now + ELECTION_WAIT_MS)
        else:
            self._route(number, event, now)

    @property
    def _has_joined(self) -> bool:
        """Whether this node has joined a DC that has finished waiting for the other members."""
        return bool(self._dc) and self._is_recorded()

    def _lacks_members(self, request: ClientRequest) -> bool:
        """Return whether the request needs other members, and not all of them are known to have joined."""
        is_for_others = isinstance(request, NodeTask) and request.node != self._me
        needs_members = is_for_others or isinstance(request, ReloadResource | ChangeFiles | CheckFencing)
        return needs_members and not self._all_joined()

    def _route(self, number: int, event: ClientAsked, now: Milliseconds) -> None:
        request, user = self._by_name(event.request), event.user
        self._open[number] = _Open(event.client, request, user, event.asker, self._dc)
        match request:
            case ApplyCib():
                self._outbox.put(
                    ToolWrite(number, request.requests, user, event.program, request.force, request.intent)
                )
            case UpdateAttribute():
                self._update_attribute(number, request, user, event.program)
            case CheckFencing() if self._lacks_members(request):
                self._close(number, _not_all_joined(request, "test the fencing devices"))
            case CleanupResource() | ReloadResource() | Fence() | ConfirmFenced() | CheckFencing(last=False) if (
                not self._may(user, request)
            ):
                node = request.target if isinstance(request, Fence | ConfirmFenced) else request.node or "all nodes"
                text = f"permission denied: this request requires write access to the status of {node} in the ACLs"
                self._close(number, Failed(request.id, exit_codes.INSUFFICIENT_PRIVILEGES, text))
            case ReloadResource() if self._lacks_members(request):
                self._close(number, _not_all_joined(request, f"reload {request.resource}"))
            case CleanupResource() | ReloadResource() | Fence() | ConfirmFenced():
                self._outbox.put(TellDc(Forward(number, request, user, event.asker)))
            case ChangeFiles():
                self._change_files(number, request, user, event.asker)
            case WaitIdle():
                self._outbox.timer(WAIT_TIMER.of(number), now + request.timeout_ms)
                self._outbox.put(TellDc(Forward(number, request, user)))
            case QueryNode() | CheckFencing():
                self._ask_node(number, request, user)
            case RunCommand() | ReadOutput() | InspectNode() | ReadIncidents():
                self._send_node_task(number, request, event.asker)
            case ReadMetadata():
                self._read_metadata(number, request)
            case _:
                self._close(
                    number,
                    Failed(
                        request.id, exit_codes.PROTOCOL, "internal error: the request was routed to the wrong component"
                    ),
                )

    def _by_name(self, request: ClientRequest) -> ClientRequest:
        """Return the request with any node ID replaced by the node's name."""
        match request:
            case (
                UpdateAttribute(node=node) | CleanupResource(node=node) | QueryNode(node=node) | CheckFencing(node=node)
            ):
                return msgspec.structs.replace(request, node=self._cib.name_of(node)) if node else request
            case Fence(target=target) | ConfirmFenced(target=target):
                return msgspec.structs.replace(request, target=self._cib.name_of(target))
        return request

    def _may(self, user: str, request: CleanupResource | ReloadResource | Fence | ConfirmFenced | CheckFencing) -> bool:
        """Return whether ACLs allow the user to request a cleanup, a fencing, a fencing confirmation or a fence device
        test.

        Each requires write access to the CIB status of the affected node or resource.
        """
        document, subject = self._cib.document, Subject.of(user)
        if isinstance(request, CheckFencing):
            return may_change_status(document, subject, request.node)
        if isinstance(request, CleanupResource | ReloadResource):
            return may_change_status(document, subject, request.node, request.resource)
        return may_change_status(document, subject, request.target)

    def read(self, number: int, request: QueryNode, user: str) -> ForwardAnswer:
        """Answer a query of the local CIB for a client on another node."""
        try:
            return ForwardAnswer(number, CibContent(0, read(self._cib.document, request.request, Subject.of(user))))
        except CibError as error:
            return ForwardAnswer(number, Failed(0, error.rc, error.text, error.details))

    def _ask_node(self, number: int, request: QueryNode | CheckFencing, user: str) -> None:
        if request.node in self._membership.names:
            self._outbox.send(request.node, Forward(number, request, user))
        else:
            text = f"{request.node} is not currently a cluster member"
            self._close(number, Failed(request.id, exit_codes.NO_HOST, text))

    def _send_node_task(self, number: int, request: NodeTask, asker: str) -> None:
        if request.node not in self._membership.names:
            self._close(
                number, Failed(request.id, exit_codes.NO_HOST, f"{request.node} is not currently a cluster member")
            )
        elif self._lacks_members(request):
            self._close(number, _not_all_joined(request, f"run a task on {request.node}"))
        else:
            self._outbox.send(request.node, Forward(number, request, "", asker))

    def _resend_node_task(self, number: int, request: NodeTask, asker: str) -> None:
        """Resend a request for work on another node, because its reply may have been lost.

        If the request was to run a command, ask only for the result, so that the command does not run twice.
        """
        if isinstance(request, RunCommand):
            request = ReadOutput(request.id, request.node, request.key, 0)
        if request.node in self._membership.names and not self._lacks_members(request):
            self._outbox.send(request.node, Forward(number, request, "", asker))
        else:
            text = f"the membership changed before {request.node} answered"
            self._close(number, Failed(request.id, exit_codes.TRY_AGAIN, text))

    def advance(self, now: Milliseconds) -> None:
        """Continue after an election, once the new DC has finished waiting for the members.

        Resend the unanswered commands, inspections and dry runs of file changes. Then route the deferred requests.
        """
        if not self._has_joined:
            return
        if self._resend_due:
            self._resend_due = False
            for number, entry in list(self._open.items()):
                if isinstance(entry.request, NodeTask):
                    self._resend_node_task(number, entry.request, entry.asker)
                elif isinstance(entry.request, ChangeFiles) and entry.request.trial:
                    self._change_files(number, entry.request, entry.user, entry.asker)
        deferred, self._deferred = self._deferred, {}
        for number, event in deferred.items():
            self._outbox.cancel(WAIT_TIMER.of(number))
            self._route(number, event, now)

    def _change_files(self, number: int, request: ChangeFiles, user: str, asker: str) -> None:
        """Forward a client's change of ha.cf or authkeys to the DC.

        The change requires quorum, so that two partitions cannot end up with different authentication keys.
        """
        if self._lacks_members(request):
            self._close(number, Failed(request.id, exit_codes.UNAVAILABLE, *NOT_ALL))
        elif not (self._membership.quorum.config_writes or request.force or request.trial):
            text = (
                "cannot change ha.cf or authkeys: this partition has no quorum, and the other nodes would "
                "keep the old files"
            )
            self._close(number, Failed(request.id, exit_codes.QUORUM, text))
        else:
            self._open[number].dc = self._dc
            self._outbox.put(TellDc(Forward(number, request, user, asker)))

    def _update_attribute(self, number: int, request: UpdateAttribute, user: str, program: str) -> None:
        node, permanent = request.node or self._me, request.lifetime == "forever"
        is_left_over = request.value is None and not permanent and request.name in self._cib.transient(node)
        if not self.is_node(node) and not is_left_over:
            # A mistyped name would create a node that has a vote and gets fenced, and `terminate` would miss its
            # target.
            self._close(number, Failed(request.id, exit_codes.NO_SUCH, f"node '{node}' is not known"))
            return
        if request.name.startswith(DELAY) and node in (self._me, *self._cib.node_names()):
            change = set_delay(request.name.removeprefix(DELAY), request.value or "")
            self._outbox.put(ToolWrite(number, (change,), user, program, False, request.intent))
            return
        if (delay_ms := stored_delay_ms(self._cib, node, request.name)) is not None:
            request = msgspec.structs.replace(request, dampen_ms=delay_ms)
        # The DC must learn of an update that overtakes a dampened value, or it would write the old value afterwards.
        if (request.dampen_ms or self._waits(node, request.name)) and self._may_wait(request, user):
            passed = msgspec.structs.replace(request, node=node)
            forward = self._dampened[number] = Forward(number, passed, user)
            self._outbox.put(TellDc(forward))
            if request.dampen_ms:
                self._close(number, Done(request.id))
                return
        requests = self._cib.set_attribute(
            node, request.name, request.value, permanent=permanent, set_name=request.set_name
        )
        if requests:
            self._outbox.put(ToolWrite(number, tuple(requests), user, program, False, request.intent))
        else:
            self._close(number, Done(request.id, changed=False))

    def is_node(self, name: str) -> bool:
        """Return whether a node exists, including a member that is not in the CIB yet."""
        document = self._cib.document
        if name == self._me or name in self._membership.names:
            return True
        return known_node_id(document, name) is not None or name in voteless_nodes(document)

    def waiting_attributes(self) -> list[tuple[str, str, str]]:
        """Return (node, name, value) for each attribute update from a local client that is still waiting for its
        dampening delay.

        Only the latest value of each attribute is returned, and an empty value means deletion.
        """
        requests = (forward.request for forward in self._dampened.values())
        latest = {(each.node, each.name): each.value or "" for each in requests if isinstance(each, UpdateAttribute)}
        return [(node, name, value) for (node, name), value in latest.items()]

    def _waits(self, node: str, name: str) -> bool:
        waiting = (forward.request for forward in self._dampened.values())
        return any(isinstance(each, UpdateAttribute) and (each.node, each.name) == (node, name) for each in waiting)

    def _may_wait(self, request: UpdateAttribute, user: str) -> bool:
        """Return whether a node attribute update may be delayed by dampening.

        The result is False for an increment, for an update that needs an ACL check, and while there is no DC.
        """
        counts = request.value is not None and (request.value.endswith("++") or "+=" in request.value)
        allowed = may_change_status(self._cib.document, Subject.of(user), request.node or self._me)
        return request.lifetime == "reboot" and not counts and allowed and bool(self._dc)

    def _read_metadata(self, number: int, request: ReadMetadata) -> None:
        parts = request.agent.split(":")
        if len(parts) == 2:
            parts.insert(1, "")
        if len(parts) != 3 or not all((parts[0], parts[2])):
            text = f"invalid agent name '{request.agent}': expected class:type or class:provider:type"
            self._close(number, Failed(request.id, 70, text))
            return
        run = self._open_orders.next_request()
        self._metadata[run] = number
        agent = AgentName(parts[0], parts[1], parts[2])
        self._outbox.put(ToExecutor(RunOnce(run, agent, "meta-data", METADATA_TIMEOUT_MS)))

    def ran(self, answer: Ran) -> None:
        """Reply to a meta-data request with the agent's output."""
        number = self._metadata.pop(answer.request, None)
        entry = self._open.get(number) if number is not None else None
        if number is None or entry is None:
            return
        if answer.exit_code == 0 and answer.status is OperationStatus.DONE:
            self._close(number, Metadata(entry.request.id, answer.output.encode()))
            return
        text = f"cannot read the agent's meta-data (exit code {answer.exit_code})"
        self._close(number, Failed(entry.request.id, exit_codes.NO_SUCH, text, (answer.errors,)))

    def executor_gone(self) -> None:
        """Fail the pending meta-data requests, because lrmd has died."""
        for number in list(self._metadata.values()):
            entry = self._open[number]
            self._close(number, Failed(entry.request.id, exit_codes.NO_SUCH, "the executor died"))
        self._metadata.clear()

    def written(self, number: int, outcome: Outcome) -> None:
        """Reply to a client whose CIB write was applied or rejected."""
        entry = self._open.get(number)
        if entry is None:
            return
        if outcome.rc:
            self._close(number, Failed(entry.request.id, outcome.rc, outcome.text, outcome.details))
        elif isinstance(entry.request, ApplyCib):
            version = (outcome.version.admin_epoch, outcome.version.epoch, outcome.version.num_updates)
            reply = CibApplied(entry.request.id, version, outcome.kept_on, outcome.members, outcome.results)
            self._close(number, reply)
        else:
            self._close(number, Done(entry.request.id))

    def on_reply(self, answer: ForwardAnswer) -> None:
        """Pass the reply to a forwarded request on to its client."""
        dampened = self._dampened.pop(answer.number, None)
        entry = self._open.get(answer.number)
        if entry is not None and dampened is None:
            self._close(answer.number, msgspec.structs.replace(answer.reply, id=entry.request.id))

    def controller_away(self, node: str) -> None:
        """Fail the fencing requests, commands and inspections that were sent to a node whose controller has exited."""
        for number, entry in list(self._open.items()):
            if isinstance(entry.request, Fence) and entry.dc == node:
                text = (
                    "the DC's controller exited during the fencing; run \"stonith_admin --history '*'\" to "
                    "see whether it succeeded"
                )
                self._close(number, Failed(entry.request.id, exit_codes.NO_SUCH, text))
            elif isinstance(entry.request, NodeTask) and entry.request.node == node:
                text = f"the controller on {node} exited before it answered"
                self._close(number, Failed(entry.request.id, exit_codes.TRY_AGAIN, text))

    def no_dc(self) -> None:
        """Record that there is no DC to forward requests to."""
        self._dc = ""

    def new_dc(self, dc: str) -> None:
        """Handle the election of a new DC.

        Resend the unanswered client requests that can be repeated automatically. Fail the other requests whose reply
        may have been lost, so that the client can try again.
        """
        self._dc, self._resend_due = dc, True
        for name in {entry.dc for entry in self._open.values() if entry.dc} - set(self._membership.names):
            self.controller_away(name)
        for forward in self._dampened.values():
            self._outbox.put(TellDc(forward))
        for number, entry in list(self._open.items()):
            match entry.request:
                case QueryNode(node=node) | CheckFencing(node=node):
                    text = f"the membership changed before {node} answered; try again"
                    self._close(number, Failed(entry.request.id, exit_codes.TRY_AGAIN, text))
                case ChangeFiles(trial=False):
                    text = "the DC changed before all members had answered; it is safe to run the command again"
                    self._close(number, Failed(entry.request.id, exit_codes.TRY_AGAIN, text))
                case ReloadResource():
                    text = "the membership or the DC changed, so it is unknown whether the service was reloaded"
                    self._close(number, Failed(entry.request.id, exit_codes.ERROR, text))
                case Fence() if entry.dc:
                    pass  # The previous DC completes the fencing and reports the result.
                case Fence() | CleanupResource() | ConfirmFenced() | WaitIdle():
                    entry.dc = dc
                    self._outbox.put(TellDc(Forward(number, entry.request, entry.user, entry.asker)))

    def expired(self, number: int) -> None:
        """Fail a deferred request or a `WaitIdle` request that has timed out."""
        if (event := self._deferred.pop(number, None)) is not None:
            text = (
                f"the request was not sent, because the members did not join a DC within {ELECTION_WAIT_MS // 1000} s; "
                "check 'crm status' and try again"
            )
            self._outbox.put(ToClient(event.client, Failed(event.request.id, exit_codes.UNAVAILABLE, text)))
        elif (entry := self._open.get(number)) is not None:
            self._close(
                number, Failed(entry.request.id, exit_codes.TIMEOUT, "timed out waiting for the cluster to become idle")
            )

    def _close(self, number: int, reply: ClientReply) -> None:
        entry = self._open.pop(number)
        self._outbox.put(ToClient(entry.client, reply))
        if isinstance(entry.request, WaitIdle):
            self._outbox.cancel(WAIT_TIMER.of(number))
