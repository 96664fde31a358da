"""Handles clients' requests for private attributes. Reads are local, and changes go to
`crmd.dc.private_attribute_updates`.

All transient attribute updates pass through here, because an existing attribute stays private or public regardless of
the request. Agents often delete a private attribute without `--private`. Other updates go on to
`crmd.serving.requests`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Never

from msgspec.structs import replace

from cib.access.acls import Subject
from cib.access.private_attributes import rights_to
from cib.errors import CibError
from cib.patches.patch import Patch
from cib.typed_views.change_events import deleted_attributes
from cib.values.attribute_names import UTILIZATION
from crmd.events import ClientAsked, ToClient
from crmd.member.dc_follower import Follower
from crmd.member.membership import KnownMembership
from crmd.member.private_attributes import limit_error
from crmd.messages import ClientReply, Failed, PrivateValues, QueryPrivate, UpdateAttribute
from crmd.outbox import Outbox, TellDc
from crmd.peer_messages import NO_TERM, Dampened, Forward, ForwardAnswer, Term
from crmd.recorded.cib_view import CibView
from crmd.serving.requests import ToolRequests
from crmd.timers import Timer, TimerOwner
from ipc import exit_codes
from ipc.access.secret_masking import shown
from ipc.time_units import Milliseconds

PRIVATE_TIMER = Timer(TimerOwner.TOOLS, "private")
CHANGE_MS = 30_000
"""How long an update waits for a DC, the same as for a CIB write."""
QUERY_MS = 10_000
"""How long a query waits for a newly started controller to receive the attributes from the other members."""


@dataclass(slots=True)
class _Open:
    event: ClientAsked
    request: UpdateAttribute | QueryPrivate
    sent_in: Term = NO_TERM


class PrivateRequests:
    """Tracks local clients' queries and updates of private node attributes while they wait, either for this node to
    join a DC or for the DC to reply.
    """

    def __init__(
        self,
        outbox: Outbox[Never],
        me: str,
        cib: CibView,
        membership: KnownMembership,
        member: Follower,
        clients: ToolRequests,
    ) -> None:
        self._outbox = outbox
        self._me = me
        self._cib = cib
        self._membership = membership
        self._member = member
        self._kept = member.private
        self._clients = clients
        self._open: dict[int, _Open] = {}
        self._dampened: dict[str, dict[str, str]] = {}
        """The dampened values held by the DC of `_dampened_in`, by name and node. Members resend them to a new DC."""
        self._dampened_in = NO_TERM

    def submit(self, event: ClientAsked, request: UpdateAttribute | QueryPrivate, now: Milliseconds) -> None:
        """Handle a client's attribute query or update, and start a timeout if it must wait."""
        is_query = isinstance(request, QueryPrivate)
        number = self._clients.next_number()
        self._open[number] = _Open(event, request)
        self._try(number, now)
        if number in self._open:
            self._outbox.timer(PRIVATE_TIMER.of(number), now + (QUERY_MS if is_query else CHANGE_MS))

    def advance(self, now: Milliseconds) -> None:
        """Retry the waiting requests for private attributes, and resend those that an earlier DC did not answer."""
        for number in list(self._open):
            self._try(number, now)
            if number not in self._open:
                self._outbox.cancel(PRIVATE_TIMER.of(number))

    def on_reply(self, sender: str, answer: ForwardAnswer) -> None:
        """Complete a private attribute request if the reply comes from the current DC.

        A reply from an earlier DC is not enough, because the current DC may not know about that change.
        """
        entry = self._open.get(answer.number)
        if entry is not None and entry.sent_in == self._member.term and sender == entry.sent_in.dc:
            self._outbox.cancel(PRIVATE_TIMER.of(answer.number))
            self._close(answer.number, answer.reply)

    def dampened(self, news: Dampened) -> None:
        """Store a node attribute value that the DC will write to the CIB once its dampening delay ends.

        If the DC's message instead reports that the delay has ended, discard the stored values of that attribute.
        """
        if news.term != self._member.term:
            return
        if news.term != self._dampened_in:
            self._dampened, self._dampened_in = {}, news.term
        if not news.node:
            self._dampened.pop(news.name, None)
            return
        self._dampened.setdefault(news.name, {})[news.node] = news.value or ""
        if news.value is None:
            self._kept.note_deleted(news.node, news.name)

    def changed(self, patch: Patch) -> None:
        """Remember the transient attributes that a CIB patch deleted."""
        for node, name in deleted_attributes(patch, self._cib.document):
            self._kept.note_deleted(node, name)

    def expired(self, number: int) -> None:
        """Handle a request's timeout: answer a query from local data, or fail an update."""
        entry = self._open.get(number)
        if entry is None:
            return
        if isinstance(entry.request, QueryPrivate):
            self._close(number, self._read(entry.request, entry.event.user))
            return
        text = f"no DC answered within {CHANGE_MS // 1000} s; the change may or may not take effect"
        self._close(number, Failed(0, exit_codes.TIMEOUT, text))

    def _try(self, number: int, now: Milliseconds) -> None:
        entry, member = self._open[number], self._member
        if not member.joined_once and self._membership.view is not None:
            return  # Other members may have attributes that this node's previous controller lost.
        if isinstance(entry.request, QueryPrivate):
            self._close(number, self._read(entry.request, entry.event.user))
            return
        request = replace(entry.request, node=self._cib.name_of(entry.request.node or self._me))
        present = self._cib.transient(request.node)
        if UTILIZATION + request.name in present and request.name not in present and not self._is_private(request):
            request = replace(request, name=UTILIZATION + request.name)  # As in Pacemaker, -z is needed only once.
        if request.value is None and self._clients.is_node(request.node):
            self._kept.note_deleted(request.node, request.name)
        if entry.sent_in == NO_TERM and not self._is_private(request):
            del self._open[number]
            self._clients.submit(replace(entry.event, request=replace(request, private=False)), now)
        elif not member.serving or entry.sent_in == member.term:
            return
        elif failed := self._refusal(request, entry.event.user):
            self._close(number, failed)
        else:
            entry.sent_in = member.term
            self._outbox.put(TellDc(Forward(number, replace(request, private=True), entry.event.user)))

    def _is_private(self, request: UpdateAttribute) -> bool:
        if request.name in self._kept.values_for(request.node):
            return True
        changes = self._member.attribute_changes
        if changes.is_absent(request.node) and request.name in changes.applied_to(request.node, {}, is_private=True):
            return True  # The node may return with this attribute.
        return request.private and request.name not in self._cib.transient(request.node)

    def _refusal(self, request: UpdateAttribute, user: str) -> Failed | None:
        node, name = request.node, request.name
        if node not in (*self._membership.names, *self._cib.node_names()) and not self._cib.is_remote(node):
            return Failed(0, exit_codes.NO_SUCH, f"node '{node}' is not known")
        attribute = (self._cib.id_of(node), name, request.value or "")
        try:
            (rights,) = rights_to(self._cib.document, Subject.of(user), (attribute,))
        except CibError as error:
            return Failed(0, error.rc, error.text, error.details)
        if not rights.write:
            text = f"permission denied: the ACLs do not allow you to change the attribute {name} of {node}"
            return Failed(0, exit_codes.INSUFFICIENT_PRIVILEGES, text)
        why = limit_error(node, self._kept.values_for(node), name, request.value)
        return Failed(0, exit_codes.DATA_ERROR, why) if why else None

    def _read(self, request: QueryPrivate, user: str) -> PrivateValues | Failed:
        only = self._cib.name_of(request.node) if request.node else ""
        nodes = (only,) if only else dict.fromkeys((*self._cib.node_rows(), *self._kept.nodes))
        private = [(node, name, value) for node in nodes for name, value in self._kept.values_for(node).items()]
        deleted = [(node, name, "") for node, name in self._kept.deleted]
        kinds = [
            [each for each in kind if only in ("", each[0]) and request.name in ("", each[1])]
            for kind in (private, self._waiting(), deleted)
        ]
        attributes = [(self._cib.id_of(node), name, value) for kind in kinds for node, name, value in kind]
        try:
            rights = iter(rights_to(self._cib.document, Subject.of(user), attributes))
        except CibError as error:
            return Failed(0, error.rc, error.text, error.details)
        values, waiting, gone = (
            tuple(
                (node, name, value if right.write else shown(name, value))
                for (node, name, value), right in zip(kind, rights, strict=False)
                if right.read
            )
            for kind in kinds
        )
        return PrivateValues(0, values, waiting, tuple((node, name) for node, name, _ in gone))

    def _waiting(self) -> list[tuple[str, str, str]]:
        """Return the node attribute values that are not in the CIB yet because their dampening delay has not ended.

        A value from a local client takes precedence over one that the DC announced.
        """
        told = self._dampened if self._dampened_in == self._member.term else {}
        latest = {(node, name): value for name, values in told.items() for node, value in values.items()}
        latest |= {(node, name): value for node, name, value in self._clients.waiting_attributes()}
        return [(node, name, value) for (node, name), value in latest.items()]

    def _close(self, number: int, reply: ClientReply) -> None:
        entry = self._open.pop(number)
        self._outbox.put(ToClient(entry.event.client, replace(reply, id=entry.request.id)))
