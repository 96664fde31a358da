"""Quorum calculation for a view."""

import pytest

from heartbeat.messages import Member, Quorum, View
from heartbeat.quorum.votes import QuorumCore
from heartbeat.tiebreak.quorum_inputs import Evidence
from ipc.time_units import Milliseconds

NEVER = Milliseconds(0)
EARLY = Milliseconds(100)
LATE = Milliseconds(5000)


def view(number: int, *names: str) -> View:
    return View(number, names[0], tuple(Member(name, 1) for name in names))


def core(nodes: str, me: str = "a") -> QuorumCore:
    return QuorumCore(me, tuple(nodes), initdead_ms=3000)


def now(quorum: QuorumCore, at: Milliseconds = EARLY) -> Quorum:
    return quorum.result(silent_since=NEVER, now=at)


@pytest.mark.parametrize(
    ("nodes", "members", "quorate"),
    [
        ("a", "a", True),
        ("abc", "ab", True),
        ("abc", "a", False),
        ("abcd", "ab", False),
        ("abcd", "abc", True),
        ("abcde", "ab", False),
        ("abcde", "abc", True),
    ],
)
def test_majority_is_computed_over_all_voters(nodes: str, members: str, quorate: bool) -> None:
    quorum = core(nodes)
    quorum.installed(view(1, *members), ())
    result = now(quorum, LATE)
    assert (result.quorate, result.votes, result.expected) == (quorate, len(members), len(nodes))
    assert result.config_writes is quorate
    assert result.basis == ("majority" if quorate else "none")


def test_shrinking_views_do_not_lower_the_quorum_threshold() -> None:
    quorum = core("abcde")
    for number, members in enumerate(("abcde", "abcd", "abc"), start=1):
        quorum.installed(view(number, *members), ())
        assert now(quorum).quorate
    quorum.installed(view(4, "a", "b"), ())
    assert not now(quorum).quorate


def test_a_member_that_is_not_in_the_node_list_has_no_vote() -> None:
    quorum = core("abc")
    quorum.installed(view(1, "a", "x", "y"), ())
    assert (now(quorum).quorate, now(quorum).votes) == (False, 1)


@pytest.mark.parametrize("is_member", [True, False])
def test_first_node_keeps_quorum_only_after_losing_the_peer_that_joined_it(is_member: bool) -> None:
    """`crm cluster join`: the second node is in the view before it has its vote."""
    quorum = QuorumCore("a", ("a",), initdead_ms=3000, waits_for_all=True)
    quorum.installed(view(1, "a", "b" if is_member else "x"), ())
    quorum.set_voters(("a", "b"))
    quorum.installed(view(2, "a"), ())
    assert (now(quorum).quorate, now(quorum).config_writes) == (is_member, is_member)


def test_no_view_no_quorum() -> None:
    assert not now(core("a"), LATE).quorate


def test_the_survivor_of_two_keeps_the_quorum_that_it_had_with_the_other() -> None:
    quorum = core("ab")
    quorum.installed(view(1, "a", "b"), ())
    quorum.installed(view(2, "a"), ())
    assert now(quorum) == Quorum(True, "two_node", 1, 2, config_writes=True, history_since=1)


def test_a_node_of_two_that_starts_alone_runs_resources_after_initdead_and_writes_no_configuration() -> None:
    quorum = core("ab")
    quorum.installed(view(1, "a"), ())
    assert not quorum.result(silent_since=NEVER, now=Milliseconds(2999)).quorate
    assert quorum.alone_at(NEVER, fencing=True) == 3000
    assert quorum.result(silent_since=NEVER, now=Milliseconds(3000)) == Quorum(True, "alone", 1, 2, config_writes=False)


def test_node_is_alone_only_after_its_peer_is_silent_for_initdead() -> None:
    quorum = core("ab")
    quorum.installed(view(1, "a"), ())
    assert not quorum.result(silent_since=Milliseconds(4000), now=LATE).quorate
    assert quorum.result(silent_since=Milliseconds(4000), now=Milliseconds(7000)).basis == "alone"


def test_lone_node_keeps_quorum_when_its_peer_reappears() -> None:
    quorum = core("ab")
    quorum.installed(view(1, "a"), ())
    now(quorum, LATE)
    assert quorum.result(silent_since=LATE, now=LATE).basis == "alone"
    quorum.installed(view(2, "a", "b"), ())
    assert now(quorum, LATE).basis == "majority"


def test_node_that_cannot_reach_its_live_peer_gives_up_two_node_quorum() -> None:
    """One direction of the link is cut: b went on alone and is heard, so b keeps the quorum."""
    quorum = core("ab")
    quorum.installed(view(1, "a", "b"), ())
    quorum.installed(view(2, "a"), still_heard=("b",))
    assert not now(quorum).quorate
    assert not now(quorum, LATE).quorate, "it did not start alone: b may well go on unheard"
    quorum.installed(view(3, "a", "b"), ())
    quorum.installed(view(4, "a"), ())
    assert now(quorum).basis == "two_node"


def test_non_voter_has_the_same_quorum_as_the_voter_in_its_view() -> None:
    voter, guest = core("ab"), core("ab", me="x")
    for quorum in (voter, guest):
        quorum.installed(view(1, "a", "b", "x"), ())
        quorum.installed(view(2, "a", "x"), ())
        assert now(quorum).basis == "two_node"
        assert quorum.absent_voters() == ("b",)


@pytest.mark.parametrize("forget", [QuorumCore.start_incarnation, QuorumCore.left_view])
def test_new_incarnation_or_lost_view_ends_two_node_quorum(forget: object) -> None:
    quorum = core("ab")
    quorum.installed(view(1, "a", "b"), ())
    assert callable(forget)
    forget(quorum)
    quorum.installed(view(2, "a"), ())
    assert not now(quorum).quorate


def test_lone_node_of_three_never_gains_quorum_by_waiting() -> None:
    quorum = core("abc")
    quorum.installed(view(1, "a"), ())
    result = now(quorum, LATE)
    assert not result.quorate
    assert not quorum.may_become_alone(result)


def test_new_node_list_applies_immediately() -> None:
    quorum = core("ab")
    quorum.installed(view(1, "a", "b"), ())
    quorum.set_voters(("a", "b", "c"))
    assert (now(quorum).quorate, now(quorum).expected) == (True, 3)
    quorum.installed(view(2, "a"), ())
    assert not now(quorum).quorate


def test_wait_for_all_withholds_quorum_until_all_nodes_were_seen() -> None:
    for nodes, first in (("ab", "a"), ("abc", "ab")):
        quorum = QuorumCore("a", tuple(nodes), 3000, waits_for_all=True)
        quorum.installed(view(1, *first), ())
        waiting = now(quorum, LATE)
        assert not waiting.quorate
        assert f"stonith_admin --confirm={nodes[-1]}" in waiting.why
        quorum.installed(view(2, *nodes), ())
        assert now(quorum).quorate
        quorum.installed(view(3, *first), ())
        assert now(quorum).quorate, "it has seen them"


def test_manual_confirmation_ends_wait_for_all() -> None:
    for nodes, first in (("ab", "a"), ("abc", "ab")):
        quorum = QuorumCore("a", tuple(nodes), 3000, waits_for_all=True)
        quorum.installed(view(1, *first), ())
        assert quorum.result(NEVER, EARLY, Evidence(down=(nodes[-1],))).quorate


def test_node_joins_a_quorate_cluster_without_waiting() -> None:
    quorum = QuorumCore("a", ("a", "b", "c"), 3000, waits_for_all=True)
    quorum.installed(view(4, "a", "b"), ())
    quorum.met_complete()
    assert now(quorum).quorate


def test_node_denied_the_arbiter_vote_behaves_as_if_started_alone() -> None:
    quorum = core("ab")
    quorum.installed(view(1, "a", "b"), ())
    quorum.installed(view(2, "a"), ())
    assert not quorum.result(NEVER, EARLY, Evidence(vote="refused", fencing=True)).quorate
    given = Evidence(vote="given", fencing=True)
    assert not quorum.result(NEVER, EARLY, given).quorate
    late = quorum.result(NEVER, LATE, given)
    assert (late.quorate, late.basis, late.config_writes) == (True, "alone", False)


def test_starting_node_fences_an_unreachable_holder_of_the_vote_after_initdead() -> None:
    quorum = core("ab")
    quorum.installed(view(1, "a"), ())
    silent = Evidence(vote="kept", fencing=True)
    assert not quorum.result(NEVER, EARLY, silent).quorate
    assert quorum.result(NEVER, LATE, silent).quorate
