"""The controller's membership tracking and node shutdown components, tested in isolation."""

from cib.document import Document
from cib.operations import apply_requests
from cib.replication.version_history import start
from cib.requests import Request
from cib.typed_views.empty_cib import empty_document
from crmd.events import ControllerSettings, ToHeartbeat
from crmd.local_cib_replica import MarkWrite, NodeWrite
from crmd.member.attribute_changes import AttributeChanges
from crmd.member.dc_acceptance import OfferVerdict
from crmd.member.dc_follower import Follower, LetGo
from crmd.member.local_executor import LocalExecutor
from crmd.member.local_resource_stop import LEAVE_TIMER, EverythingStopped
from crmd.member.membership import KnownMembership, describe_view
from crmd.node_shutdown import NodeShutdown
from crmd.outbox import Outbox, SendToMembers, take
from crmd.peer_messages import NO_TERM, Offer, OrderDone, Term
from crmd.recorded.cib_view import CibView
from heartbeat.messages import ClusterSettings, Member, Quorum, StopWaits, View, ViewInstalled, Welcome
from ipc.time_units import Milliseconds
from lrmd.messages import AgentName, Finished, Operation, OperationStatus
from tests.unit.crmd.without_remotes import no_connections

T0 = Milliseconds(0)
TERM = Term(1, 1, "n1")
QUORUM = Quorum(quorate=True, basis="majority", votes=3, expected=3, config_writes=True)
N1, N2, N3 = Member("n1", 1), Member("n2", 1), Member("n3", 7)


def view(number: int, *members: Member, left: tuple[str, ...] = (), lost: tuple[str, ...] = ()) -> ViewInstalled:
    return ViewInstalled(View(number, "n1", members), QUORUM, left, lost, Milliseconds(900))


class TestMembership:
    def test_clean_leave_is_remembered_until_the_node_rejoins_or_is_lost(self) -> None:
        membership = KnownMembership()
        membership.installed(view(1, N1, N2, N3), T0, fencing=True)
        membership.installed(view(2, N1, left=("n2", "n3")), T0, fencing=True)
        assert membership.left == {"n2": 1, "n3": 7}
        membership.installed(view(3, N1, N2), T0, fencing=True)
        assert membership.left == {"n3": 7}

    def test_stop_grace_applies_only_without_fencing(self) -> None:
        settings = ClusterSettings(1000, stop_grace_ms=500)
        welcome = Welcome("n1", 1, ("n1", "n2", "n3"), settings, None, QUORUM, ())
        for fencing, until in ((True, 0), (False, 1400)):
            membership = KnownMembership()
            membership.welcomed(welcome)
            membership.installed(view(1, N1, N2, N3), T0, fencing=fencing)
            membership.installed(view(2, N1, N2, lost=("n3",)), Milliseconds(1000), fencing=fencing)
            assert membership.hold_until == until

    def test_controller_status_expires_with_its_incarnation(self) -> None:
        membership = KnownMembership()
        membership.installed(view(1, N1, N2), T0, fencing=True)
        membership.peers["n2"] = "restarting"
        assert membership.controllers_up() == {"n1": True, "n2": False}
        membership.installed(view(2, N1, Member("n2", 2)), T0, fencing=True)
        assert membership.controllers_up() == {"n1": True, "n2": True}

    def test_membership_is_described_in_one_line(self) -> None:
        assert describe_view(view(2, N1, left=("n2",), lost=("n3",))) == "membership 2: n1; lost n3; left n2"


class Replica:
    """One that has just a document."""

    def __init__(self, document: Document) -> None:
        self.document = document
        self.point = start(document.version, "")


class Writes:
    """The side of the CIB: who wrote."""

    def __init__(self) -> None:
        self.writers: list[NodeWrite | MarkWrite] = []

    def write(self, writer: NodeWrite | MarkWrite, _requests: tuple[Request, ...], _now: int, **_how: object) -> None:
        self.writers.append(writer)


class Node:
    """A node that serves the DC n1 and may be about to leave."""

    def __init__(self, *active: str) -> None:
        document = empty_document()
        for number, name in enumerate(("n1", "n2")):
            node = b'<node id="%d" uname="%s"/>' % (number + 1, name.encode())
            apply_requests(document, (Request("create", section="nodes", xml=node),))
        self.outbox, self.cib, self.membership = Outbox(), Writes(), KnownMembership()
        self.membership.installed(view(1, N1, N2), T0, fencing=True)
        view_of_cib = CibView(Replica(document))
        self.executor = LocalExecutor(self.outbox, "n2", 2000)
        for number, name in enumerate(active):
            start_of = Operation(name, AgentName("ocf", "pacekeeper", "Dummy"), "start", 0, 1000, {})
            done = Finished(0, number, start_of, None, 0, OperationStatus.DONE, "", "", 1, 1, 1, 0)
            self.executor.active.finished(done)
        changes = AttributeChanges("n2", view_of_cib, self.membership)
        member = Follower(
            self.outbox, "n2", 1, self.executor, no_connections(), view_of_cib, changes, 1000, lambda: 4000
        )
        assert member.judge_offer("n1", Offer(TERM, 1, NO_TERM)) is OfferVerdict.ACCEPT
        member.serve_oneself(quorate=True)
        settings = ControllerSettings("n2", 1, "u")
        self.leaving = NodeShutdown(
            self.outbox, settings, self.membership, self.executor, member, view_of_cib, self.cib, lambda: True
        )


class TestLeaving:
    def test_shutdown_request_is_written_and_remaining_resources_are_reported(self) -> None:
        node = Node("web")
        node.leaving.request("an update", T0)
        node.leaving.report_progress(gone=False)
        asked = take(node.outbox)
        assert node.cib.writers == [NodeWrite()]
        assert LEAVE_TIMER.at(10_000) in asked
        (waits,) = [one.message for one in asked if isinstance(one, ToHeartbeat)]
        assert isinstance(waits, StopWaits)
        assert waits.text.startswith("web still running on this node")

    def test_node_leaves_when_permitted_and_no_resources_are_active(self) -> None:
        node = Node()
        node.leaving.let_go(LetGo("n1", "k", leave_running=True), T0)
        assert node.leaving.due
        assert take(node.outbox) == [SendToMembers(("n1",), OrderDone("k", "done"))]

    def test_resources_left_running_are_marked_before_the_node_leaves(self) -> None:
        node = Node("vip")
        node.leaving.let_go(LetGo("n1", "k", leave_running=True), T0)
        assert not node.leaving.due
        assert node.cib.writers == [MarkWrite("k")]
        node.leaving.mark_written("k", "", T0)
        assert node.leaving.due
        assert node.leaving.left_running == ("vip",)

    def test_failure_to_write_the_mark_blocks_shutdown(self) -> None:
        node = Node("vip")
        node.leaving.let_go(LetGo("n1", "k", leave_running=True), T0)
        node.leaving.mark_written("k", "no quorum", T0)
        assert not node.leaving.due
        (answer,) = [one.message for one in take(node.outbox) if isinstance(one, SendToMembers)]
        assert answer.outcome == "failed"

    def test_a_node_that_stopped_everything_without_being_asked_to_leave_stays(self) -> None:
        node = Node()
        node.leaving.everything_stopped(EverythingStopped((), may_go_on=False), T0)
        assert not node.leaving.due
