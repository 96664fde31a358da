"""The arbiter's core: to whom it gives its vote, and when it takes it back."""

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


def test_who_hears_the_other_again_gives_it_back() -> None:
    bench = Bench()
    bench.ask("a")
    assert bench.ask("a", wants=False) == ""
    assert bench.ask("b") == "b"


def test_a_view_of_both_after_the_vote_was_given_ends_it_though_the_holder_said_nothing() -> None:
    bench = Bench()
    bench.ask("a", view=5)
    assert bench.ask("b", together=5) == "a", "they were together before"
    assert bench.ask("b", together=6) == "b"


def test_a_vote_moves_where_the_holder_is_off_for_certain_and_not_heard() -> None:
    bench = Bench()
    bench.ask("a")
    assert bench.ask("b", down=True) == "a"
    bench.now = Milliseconds(bench.now + HEARD_MS)
    assert bench.ask("b") == "a"
    assert bench.ask("b", down=True) == "b"


def test_what_was_sent_to_an_arbiter_before_this_one_changes_nothing() -> None:
    bench = Bench({PAIR: CastingVote("a", 5)})
    assert bench.ask("a", wants=False, arbiter=6) == ""
    assert bench.arbiter.votes == {PAIR: CastingVote("a", 5)}


def test_an_arbiter_that_was_restarted_does_not_say_that_it_misses_who_has_the_vote() -> None:
    bench = Bench({PAIR: CastingVote("a", 5)})
    question = Ask(Member("b", 1), 1, ME.generation, ("a", "b"), 5, 0, wants=True, holds=False, down=False)
    answer = bench.arbiter.handle_request(question, Milliseconds(HEARD_MS - 1))
    assert answer == ArbiterAnswer(ME, 1, "a", heard=True)
    answer = bench.arbiter.handle_request(msgspec.structs.replace(question, sequence=2), Milliseconds(HEARD_MS))
    assert answer == ArbiterAnswer(ME, 2, "a", heard=False)


def test_old_questions_are_not_answered() -> None:
    bench = Bench()
    bench.ask("a", sequence=8)
    assert bench.ask("a", wants=False, sequence=7) is None
    assert bench.arbiter.votes[PAIR].holder == "a"


def test_an_arbiter_that_lost_its_disk_waits_for_who_had_the_vote() -> None:
    bench = Bench({})
    assert bench.ask("b") == ""
    assert bench.ask("a", holds=True) == "a"
    assert bench.ask("b") == "a"
    other = Bench({})
    other.now = Milliseconds(FRESH_MS)
    assert other.ask("b") == "b"


def test_a_stranger_gets_no_answer() -> None:
    assert Bench().ask("c") is None
