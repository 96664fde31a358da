"""The join protocol, on the member's side and on the DC's side."""

from msgspec.structs import replace

from cib.document import Document
from cib.replication import version_history
from cib.values.version import CibVersion
from crmd.dc.join import JOIN_TIMER, UNFENCED_BOUND_MS, Join, JoinPhase
from crmd.member.attribute_changes import AttributeChanges
from crmd.member.dc_acceptance import AcceptedDc, OfferVerdict
from crmd.member.dc_follower import Follower
from crmd.member.local_executor import LocalExecutor
from crmd.member.membership import KnownMembership
from crmd.outbox import Outbox, SendToMembers, take
from crmd.peer_messages import NO_TERM, JoinAck, JoinRequest, Offer, Term
from crmd.recorded.cib_view import CibView
from heartbeat.messages import Member
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from lrmd.messages import AgentName, Finished, Operation, OperationStatus, ResourceTable
from tests.unit.crmd.without_remotes import no_connections

T0 = Milliseconds(0)
TERM = Term(4, 1, "n1")
MEMBERS = (Member("n1", 1), Member("n2", 7), Member("n3", 1))


def request(term: Term = TERM) -> JoinRequest:
    point = version_history.start(CibVersion(0, 1, 0), "d")
    return JoinRequest(term, 1, point, None, (), (), None, stopping=False, cold=True)


class Joining:
    """The joins of one term, and what they ask for."""

    def __init__(self) -> None:
        self.outbox = Outbox()
        self.join = Join(self.outbox, TERM, MEMBERS[0], 1, join_bound_ms=5000, restart_bound_ms=3000)

    def asked(self) -> list:
        """What was asked for since the last look."""
        return take(self.outbox)


def offered(effects: list) -> list[str]:
    """To whom the DC offered."""
    return [
        effect.to[0] for effect in effects if isinstance(effect, SendToMembers) and isinstance(effect.message, Offer)
    ]


def begun() -> Join:
    join = Joining().join
    join.begin(MEMBERS, {}, request(), T0)
    return join


def test_a_member_accepts_the_first_dc_and_every_later_one() -> None:
    accepted_dc = AcceptedDc()

    assert accepted_dc.offered(Term(4, 1, "n1")) is OfferVerdict.ACCEPT
    assert accepted_dc.offered(Term(4, 2, "n2")) is OfferVerdict.ACCEPT
    assert accepted_dc.offered(Term(5, 1, "n1")) is OfferVerdict.ACCEPT


def test_a_second_dc_of_the_same_round_is_refused_whatever_its_name() -> None:
    accepted_dc = AcceptedDc()
    accepted_dc.offered(Term(4, 1, "n2"))

    assert accepted_dc.offered(Term(4, 1, "n1")) is OfferVerdict.REFUSE
    assert accepted_dc.offered(Term(4, 1, "n3")) is OfferVerdict.REFUSE
    assert accepted_dc.term == Term(4, 1, "n2")


def test_stale_dc_is_rejected_even_after_the_current_dc_is_cleared() -> None:
    accepted_dc = AcceptedDc()
    accepted_dc.offered(Term(4, 2, "n2"))
    accepted_dc.forget()

    assert accepted_dc.term == NO_TERM
    assert accepted_dc.offered(Term(4, 1, "n1")) is OfferVerdict.REFUSE
    assert accepted_dc.offered(Term(4, 2, "n2")) is OfferVerdict.REFUSE


def test_repeated_offer_resends_the_state_and_suspends_action_requests() -> None:
    accepted_dc = AcceptedDc()
    accepted_dc.offered(TERM)
    accepted_dc.serving = True

    assert accepted_dc.offered(TERM) is OfferVerdict.AGAIN
    assert not accepted_dc.obeys(TERM)


def test_action_requests_from_another_term_are_rejected() -> None:
    accepted_dc = AcceptedDc()
    accepted_dc.offered(TERM)
    accepted_dc.serving = True

    assert accepted_dc.obeys(TERM)
    assert not accepted_dc.obeys(Term(4, 1, "n2"))
    assert not accepted_dc.obeys(Term(3, 1, "n1"))


def test_dc_sends_offers_to_all_members_with_one_timeout() -> None:
    joining = Joining()
    joining.join.begin(MEMBERS, {}, request(), T0)

    effects = joining.asked()
    assert offered(effects) == ["n2", "n3"]
    assert effects[-1] == JOIN_TIMER.at(5000)


def test_a_member_whose_controller_is_restarting_is_waited_for_and_not_offered_anything() -> None:
    joining = Joining()
    join = joining.join
    join.begin(MEMBERS, {"n2": "restarting", "n3": "gone"}, request(), T0)

    assert not offered(joining.asked())
    assert join.waiting() == ("n2",)
    assert not join.requests_in
    join.peer("n2", "up", T0)
    assert offered(joining.asked()) == ["n2"]


def test_draining_member_is_not_awaited_with_fencing() -> None:
    join = Joining().join
    join.begin(MEMBERS[:2], {"n2": "emptying"}, request(), T0)

    assert join.waiting() == ()
    assert join.requests_in


def test_without_fencing_only_the_messaging_layer_declares_a_member_gone() -> None:
    join = Joining().join
    join.fencing = False
    join.begin(MEMBERS[:2], {"n2": "restarting"}, request(), T0)
    join.expired(Milliseconds(3000))
    assert join.waiting() == ("n2",)

    join.peer("n2", "emptying", Milliseconds(4000))
    for now in range(5000, UNFENCED_BOUND_MS, 5000):
        join.expired(Milliseconds(now))
        assert not join.requests_in

    join.peer("n2", "gone", Milliseconds(UNFENCED_BOUND_MS - 1))
    assert join.requests_in


def test_without_fencing_a_hung_controller_is_awaited_until_replaced() -> None:
    joining = Joining()
    join = joining.join
    join.fencing = False
    join.begin(MEMBERS, {}, request(), T0)
    join.requested("n3", request(), T0)
    join.expired(Milliseconds(5000))

    assert join.waiting() == ("n2",)
    assert joining.asked()[-1] == JOIN_TIMER.at(10_000)
    join.expired(Milliseconds(UNFENCED_BOUND_MS))
    assert join.waiting() == ()


def test_request_phase_ends_when_all_members_reported_their_state() -> None:
    join = begun()

    assert join.requested("n2", request(), T0)
    assert not join.requests_in
    assert join.requested("n3", request(), T0)
    assert join.requests_in


def test_request_from_another_term_or_a_non_member_is_ignored() -> None:
    join = begun()

    assert not join.requested("n2", request(Term(3, 1, "n1")), T0)
    assert not join.requested("n9", request(), T0)


def test_the_join_is_complete_when_every_member_confirmed_or_is_gone() -> None:
    join = begun()
    join.requested("n2", request(), T0)
    join.peer("n3", "gone", T0)

    assert join.acked(T0) == ["n1", "n2"]
    assert not join.complete
    assert join.confirmed("n2", T0)
    assert join.complete
    assert join.joined("n2")
    assert not join.joined("n3")


def test_unexpected_confirmation_is_ignored() -> None:
    join = begun()

    assert not join.confirmed("n2", T0)
    assert not join.joined("n2")


def test_join_continues_without_members_that_time_out() -> None:
    joining = Joining()
    join = joining.join
    join.begin(MEMBERS, {}, request(), T0)
    join.requested("n2", request(), T0)

    join.expired(Milliseconds(5000))

    assert join.requests_in
    entry = join.find("n3")
    assert entry is not None
    assert entry.phase is JoinPhase.GONE
    assert JOIN_TIMER.off() in joining.asked()


def test_dc_does_not_schedule_while_its_only_peer_controller_is_silent() -> None:
    """The other one may be DC in the same round: their datagrams pass, their streams do not."""
    joining = Joining()
    join = joining.join
    join.begin(MEMBERS[:2], {}, request(), T0)
    joining.asked()

    join.expired(Milliseconds(5000))
    told = joining.asked()
    assert offered(told) == ["n2"]
    assert [effect.event for effect in told if isinstance(effect, Note)] == ["join.unheard"]
    assert not join.requests_in

    join.expired(Milliseconds(10_000))
    again = joining.asked()
    assert offered(again) == ["n2"]
    assert not [effect for effect in again if isinstance(effect, Note)]

    join.requested("n2", request(), Milliseconds(11_000))
    assert join.requests_in


def test_a_controller_that_is_known_to_be_gone_is_not_waited_for() -> None:
    join = Joining().join
    join.begin(MEMBERS[:2], {"n2": "gone"}, request(), T0)
    assert join.requests_in


def test_dc_waits_indefinitely_for_its_own_executor() -> None:
    join = Joining().join
    join.begin(MEMBERS[:1], {}, None, T0)

    join.expired(Milliseconds(10**9))

    assert not join.requests_in


def test_returning_controller_gets_a_new_offer() -> None:
    joining = Joining()
    join = joining.join
    join.begin(MEMBERS, {}, request(), T0)
    join.peer("n2", "gone", T0)
    joining.asked()

    join.offer("n2", T0)
    assert offered(joining.asked()) == ["n2"]
    assert join.waiting() == ("n2", "n3")


def result(call_id: int, key: str = "1:3:0:u") -> Finished:
    operation = Operation("a", AgentName("ocf", "pacekeeper", "Dummy"), "start", 0, 20_000, {}, transition_key=key)
    return Finished(0, call_id, operation, None, 0, OperationStatus.DONE, "", "", 90, 90, 1, 0)


def n2_joined_with(told: JoinRequest) -> Join:
    join = begun()
    join.requested("n2", told, T0)
    join.acked(T0)
    join.confirmed("n2", T0)
    return join


def test_early_result_is_merged_into_the_member_state() -> None:
    join = n2_joined_with(replace(request(), unrecorded=(result(4),)))

    assert join.add_late_results("n2", (result(4), result(5)))
    entry = join.find("n2")
    assert entry is not None
    assert entry.request is not None
    assert entry.request.unrecorded == (result(4), result(5))


def test_result_after_the_member_state_is_written_separately() -> None:
    join = n2_joined_with(request())
    entry = join.find("n2")
    assert entry is not None
    entry.recorded = True

    assert not join.add_late_results("n2", (result(5),))


def test_action_completed_before_the_state_is_written_is_not_awaited() -> None:
    one, other = result(4, "1:3:0:u").operation, result(5, "2:3:0:u").operation
    join = n2_joined_with(replace(request(), in_flight=(one, other)))

    join.no_longer_in_flight("n2", "1:3:0:u")

    entry = join.find("n2")
    assert entry is not None
    assert entry.request is not None
    assert entry.request.in_flight == (other,)


def test_acknowledgement_requires_a_reply_to_the_latest_offer() -> None:
    """A new controller is offered twice; the first answer's acknowledgement must not end the join, because the second
    answer begins it anew at the DC, which then waits for a confirmation that nobody would send."""
    outbox = Outbox()
    cib = CibView(Nothing())
    changes = AttributeChanges("n2", cib, KnownMembership())
    member = Follower(
        outbox, "n2", 1, LocalExecutor(outbox, "n2", 2000), no_connections(), cib, changes, 1000, lambda: 4000
    )
    offer = Offer(TERM, 1, NO_TERM)
    for _ in range(2):
        member.judge_offer("n1", offer)
        member.answer_offer(False, T0)
    assert not member.acknowledged(JoinAck(TERM))

    member.on_resource_table(ResourceTable((), (), None), False)
    assert member.acknowledged(JoinAck(TERM))


class Nothing:
    """A replica of an empty document."""

    document = Document.from_bytes(b'<cib admin_epoch="0" epoch="1" num_updates="0"><configuration/><status/></cib>')
    point = version_history.start(CibVersion(0, 1, 0), "d")
    commit_mark = None


def test_executor_exit_warns_only_if_the_node_is_not_leaving() -> None:
    outbox = Outbox()
    node = LocalExecutor(outbox, "n1", 2000)
    node.executor_gone(leaving=False)
    node.executor_gone(leaving=True)
    assert [note.level for note in take(outbox)] == ["warning", "info"]


def test_reelected_dc_requests_full_state_only_from_unknown_members() -> None:
    joining, before = Joining(), Term(3, 2, "n1")
    known = {"n2": MEMBERS[1], "n3": Member("n3", 99)}
    joining.join.begin(MEMBERS, {}, request(), T0, known, before)
    assert [effect.message.previous for effect in joining.asked() if isinstance(effect, SendToMembers)] == [
        before,
        NO_TERM,
    ]

    joining.join.require_full_state("n2")
    joining.join.offer("n2", T0)
    assert [effect.message.previous for effect in joining.asked() if isinstance(effect, SendToMembers)] == [NO_TERM]


def test_timeout_is_extended_while_other_members_reply() -> None:
    join = begun()
    join.requested("n2", request(), Milliseconds(4000))

    join.expired(Milliseconds(5000))
    assert join.waiting() == ("n3",)
    join.expired(Milliseconds(6500))
    assert join.waiting() == ()
