"""The rules by which the arbiter grants and revokes its vote."""

import msgspec

from heartbeat.messages import Member
from heartbeat.tiebreak.arbiter import FRESH_MS, HEARD_MS, Arbiter, CastingVote
from heartbeat.tiebreak.messages import ArbiterAnswer, Ask
from ipc.time_units import Milliseconds

ME = Member("third", 7)
PAIR = "a b"


class Bench:
    def __init__(self, votes: dict[str, CastingVote] | None = None) -> None:
        self.arbiter = Arbiter(ME, {PAIR: CastingVote()} if votes is None else votes, Milliseconds(0))
        self.now = Milliseconds(1000)
        self.sequence = 0

    def ask(
        self,
        name: str,
        *,
        view: int = 5,
        together: int = 0,
        wants: bool = True,
        holds: bool = False,
        down: bool = False,
        arbiter: int = 7,
        sequence: int = 0,
    ) -> str | None:
        """Who has the vote, by the answer."""
        self.sequence += 1
        question = Ask(
            Member(name, 1), sequence or self.sequence, arbiter, ("a", "b"), view, together, wants, holds, down
        )
        answer = self.arbiter.handle_request(question, self.now)
        return None if answer is None else answer.holder


def test_the_first_of_two_gets_the_vote_and_keeps_it() -> None:
    bench = Bench()
    assert [bench.ask("a"), bench.ask("b"), bench.ask("a", view=6), bench.ask("b")] == ["a", "a", "a", "a"]


def test_holder_returns_the_vote_when_its_peer_is_reachable_again() -> None:
    bench = Bench()
    bench.ask("a")
    assert bench.ask("a", wants=False) == ""
    assert bench.ask("b") == "b"


def test_later_joint_view_revokes_the_vote_without_the_holder() -> None:
    bench = Bench()
    bench.ask("a", view=5)
    assert bench.ask("b", together=5) == "a", "they were together before"
    assert bench.ask("b", together=6) == "b"


def test_vote_moves_if_the_holder_is_confirmed_down_and_silent() -> None:
    bench = Bench()
    bench.ask("a")
    assert bench.ask("b", down=True) == "a"
    bench.now = Milliseconds(bench.now + HEARD_MS)
    assert bench.ask("b") == "a"
    assert bench.ask("b", down=True) == "b"


def test_request_sent_before_an_arbiter_restart_is_ignored() -> None:
    bench = Bench({PAIR: CastingVote("a", 5)})
    assert bench.ask("a", wants=False, arbiter=6) == ""
    assert bench.arbiter.votes == {PAIR: CastingVote("a", 5)}


def test_restarted_arbiter_does_not_report_the_holder_as_missing() -> None:
    bench = Bench({PAIR: CastingVote("a", 5)})
    question = Ask(Member("b", 1), 1, ME.generation, ("a", "b"), 5, 0, wants=True, holds=False, down=False)
    answer = bench.arbiter.handle_request(question, Milliseconds(HEARD_MS - 1))
    assert answer == ArbiterAnswer(ME, 1, "a", heard=True)
    answer = bench.arbiter.handle_request(msgspec.structs.replace(question, sequence=2), Milliseconds(HEARD_MS))
    assert answer == ArbiterAnswer(ME, 2, "a", heard=False)


def test_stale_requests_are_ignored() -> None:
    bench = Bench()
    bench.ask("a", sequence=8)
    assert bench.ask("a", wants=False, sequence=7) is None
    assert bench.arbiter.votes[PAIR].holder == "a"


def test_arbiter_that_lost_its_state_waits_for_the_previous_holder() -> None:
    bench = Bench({})
    assert bench.ask("b") == ""
    assert bench.ask("a", holds=True) == "a"
    assert bench.ask("b") == "a"
    other = Bench({})
    other.now = Milliseconds(FRESH_MS)
    assert other.ask("b") == "b"


def test_unknown_node_gets_no_reply() -> None:
    assert Bench().ask("c") is None
