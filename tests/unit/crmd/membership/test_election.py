"""All members elect the same DC."""

import pytest

from crmd.member.election import (
    VOTE_TIMER,
    Candidacy,
    Election,
    LostElection,
    RoundBegan,
    VotedLate,
    WonElection,
)
from crmd.outbox import Outbox, SendToMembers, take
from crmd.peer_messages import Vote
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer

T0 = Milliseconds(0)


class Electorate:
    """Several elections whose votes reach each other at once, unless a node is deaf."""

    def __init__(self, *names: str, started: dict[str, int] | None = None) -> None:
        self.names = names
        self.outboxes = {name: Outbox() for name in names}
        self.nodes = {
            name: Election(self.outboxes[name], name, 1, Milliseconds((started or {}).get(name, 0)), vote_bound_ms=1000)
            for name in names
        }
        self.outcome: dict[str, WonElection | LostElection] = {}
        self.late: list[tuple[str, str]] = []
        self.silent: set[str] = set()
        self.newcomers: set[str] = set()
        self.sent = 0
        self.due: dict[str, int] = {}
        self._queue: list[tuple[str, str, Vote]] = []

    def install(self, number: int, *names: str, now: Milliseconds = T0, up: tuple[str, ...] | None = None) -> None:
        members = tuple(sorted(names))
        for name in members:
            if name not in self.silent:
                self.nodes[name].comes_late = name in self.newcomers
                states = {other: other in (up or members) for other in members}
                self.nodes[name].view(number, members, states, now)
                self.perform(name)
        self.deliver(now)

    def perform(self, node: str) -> None:
        for effect in take(self.outboxes[node]):
            match effect:
                case SendToMembers(to, Vote() as vote):
                    targets = to or [name for name in self.names if name != node]
                    self._queue += [(node, target, vote) for target in targets]
                    self.sent += len(targets)
                    assert not (vote.winner and self.newcomers.intersection(targets))
                case SetTimer(_, at):
                    self.due[node] = at
                case CancelTimer():
                    self.due.pop(node, None)
                case WonElection() | LostElection():
                    self.outcome[node] = effect
                case VotedLate(late, _):
                    self.late.append((node, late))

    def deliver(self, now: Milliseconds = T0) -> None:
        while self._queue:
            sender, target, vote = self._queue.pop(0)
            if target not in self.silent:
                self.nodes[target].received(sender, vote, now)
                self.perform(target)

    def run(self, until: int) -> None:
        while self.due and min(self.due.values()) <= until:
            now = min(self.due.values())
            for name in [name for name, at in self.due.items() if at == now]:
                del self.due[name]
                self.nodes[name].expired(now)
                self.perform(name)
            self.deliver(now)

    def winners(self) -> list[str]:
        """Whom each has named, by the voters' names."""
        return [getattr(outcome, "winner", name) for name, outcome in sorted(self.outcome.items())]


def test_in_a_fresh_cluster_the_lowest_name_wins_and_all_agree() -> None:
    cluster = Electorate("n1", "n2", "n3")
    cluster.install(1, "n1", "n2", "n3")

    assert cluster.outcome == {"n1": WonElection(1), "n2": LostElection(1, "n1"), "n3": LostElection(1, "n1")}


def test_lone_node_wins_immediately() -> None:
    outbox = Outbox()
    Election(outbox, "n1", 1, T0, 1000).view(7, ("n1",), {}, T0)

    assert WonElection(1) in take(outbox)


def test_current_dc_wins_over_lower_name_and_longer_uptime() -> None:
    cluster = Electorate("n1", "n2", started={"n2": 600_000})
    cluster.nodes["n2"].standing = Candidacy(is_dc=True, served=1)
    cluster.install(2, "n1", "n2", now=Milliseconds(700_000))

    assert cluster.outcome == {"n1": LostElection(1, "n2"), "n2": WonElection(1)}


def test_dc_of_the_larger_partition_wins_after_a_merge() -> None:
    cluster = Electorate("n1", "n2", "n3")
    cluster.nodes["n1"].standing = Candidacy(is_dc=True, served=1)
    cluster.nodes["n3"].standing = Candidacy(is_dc=True, served=2)
    cluster.install(5, "n1", "n2", "n3")

    assert cluster.outcome["n3"] == WonElection(1)
    assert cluster.outcome["n1"] == LostElection(1, "n3")


def test_without_a_dc_the_controller_that_has_run_longest_wins() -> None:
    cluster = Electorate("n1", "n2", started={"n1": 3_600_000, "n2": 0})
    cluster.install(1, "n1", "n2", now=Milliseconds(4_000_000))

    assert cluster.outcome["n2"] == WonElection(1)


def test_member_without_a_controller_is_not_awaited() -> None:
    cluster = Electorate("n1", "n2")
    cluster.silent = {"n1"}
    cluster.install(1, "n1", "n2", up=("n2",))

    assert cluster.outcome == {"n2": WonElection(1)}


def test_silent_member_is_awaited_only_until_the_timeout() -> None:
    cluster = Electorate("n1", "n2", "n3")
    cluster.silent = {"n1"}
    cluster.install(1, "n1", "n2", "n3")
    assert cluster.outcome == {}

    for name in ("n2", "n3"):
        cluster.nodes[name].expired(Milliseconds(1000))
        cluster.perform(name)

    assert cluster.outcome == {"n2": WonElection(1), "n3": LostElection(1, "n2")}


def test_a_member_that_dies_during_the_election_is_left_out_at_once() -> None:
    cluster = Electorate("n1", "n2")
    cluster.silent = {"n1"}
    cluster.install(1, "n1", "n2")

    cluster.nodes["n2"].peer("n1", up=False, now=T0)
    cluster.perform("n2")

    assert cluster.outcome == {"n2": WonElection(1)}


def test_all_members_join_a_round_that_one_member_starts() -> None:
    cluster = Electorate("n1", "n2", "n3")
    cluster.install(1, "n1", "n2", "n3")
    cluster.silent = {"n1"}
    for name in ("n2", "n3"):
        cluster.nodes[name].peer("n1", up=False, now=T0)

    cluster.nodes["n3"].next_round("the DC died", T0)
    cluster.perform("n3")
    cluster.deliver()

    assert cluster.outcome["n2"] == WonElection(2)
    assert cluster.outcome["n3"] == LostElection(2, "n2")


def test_a_controller_that_comes_after_the_election_is_reported_as_late() -> None:
    cluster = Electorate("n1", "n2")
    cluster.silent = {"n2"}
    cluster.install(1, "n1", "n2", up=("n1",))
    cluster.silent = set()

    cluster.nodes["n2"].view(1, ("n1", "n2"), {"n1": True}, T0)
    cluster.perform("n2")
    cluster.deliver()

    assert ("n1", "n2") in cluster.late


def test_vote_from_another_view_is_ignored() -> None:
    outbox = Outbox()
    election = Election(outbox, "n1", 1, T0, 1000)
    election.view(4, ("n1", "n2"), {"n2": True}, T0)
    take(outbox)

    election.received("n2", Vote(3, 1, 1, True, 2, 99), T0)
    assert take(outbox) == []


def test_node_in_an_older_round_joins_the_current_round() -> None:
    outbox = Outbox()
    election = Election(outbox, "n1", 1, T0, 1000)
    election.view(4, ("n1", "n2", "n3"), {"n2": True, "n3": True}, T0)
    election.next_round("x", T0)

    take(outbox)
    election.received("n2", Vote(4, 1, 1, False, 0, 0), T0)

    assert [(e.to, e.message.round) for e in take(outbox) if isinstance(e, SendToMembers)] == [(("n2",), 2)]


def test_round_starts_with_an_announcement_a_vote_and_a_timer() -> None:
    outbox = Outbox()
    Election(outbox, "n1", 9, T0, 1000).view(4, ("n1", "n2"), {"n2": True}, Milliseconds(60_000))

    assert take(outbox) == [
        RoundBegan(1, "view"),
        SendToMembers((), Vote(4, 1, 9, False, 0, 1)),
        VOTE_TIMER.at(61_000),
    ]


def many(count, silent=(), newcomers=()):
    cluster = Electorate(*(f"n{number:03}" for number in range(1, count + 1)))
    cluster.silent, cluster.newcomers = set(silent), set(newcomers)
    cluster.nodes["n005"].standing = Candidacy(is_dc=True, served=2)
    cluster.install(1, *cluster.names)
    return cluster


def test_a_hundred_members_need_three_messages_each():
    cluster = many(100)

    assert cluster.winners() == ["n005"] * 100
    assert (cluster.sent, cluster.late) == (3 * 99, [])


def test_silent_collector_costs_one_timeout():
    cluster = many(100, silent=["n001"])
    cluster.run(6999)
    assert cluster.winners() == []
    cluster.run(7000)

    assert cluster.winners() == ["n005"] * 99
    assert cluster.sent < 5 * 99


def test_votes_are_broadcast_after_two_silent_collectors():
    cluster = many(20, silent=["n001", "n002"])
    cluster.run(3999)
    assert (cluster.winners(), cluster.nodes["n009"].waits_for) == ([], ("n001",))
    cluster.run(4000)

    assert cluster.winners() == ["n005"] * 18


def test_a_collector_that_waits_for_a_member_keeps_its_voters():
    cluster = many(100, silent=["n050"])
    cluster.run(7000)

    assert cluster.winners() == ["n005"] * 99
    assert cluster.sent < 5 * 99


def test_a_collector_that_dies_is_replaced_at_once():
    cluster = many(20, silent=["n001"])
    for name in cluster.names[1:]:
        cluster.nodes[name].peer("n001", up=False, now=T0)
        cluster.perform(name)
    cluster.deliver()

    assert cluster.winners() == ["n005"] * 19


@pytest.mark.parametrize("newcomers", [["n001"], ["n002"], ["n005"], ["n001", "n002", "n009"]])
def test_controllers_that_start_within_the_view_receive_all_votes_without_delay(newcomers):
    assert many(10, newcomers=newcomers).winners() == ["n005"] * 10


def test_minority_elects_after_a_size_dependent_timeout_and_logs_missing_votes():
    silent = tuple(f"n{number:03}" for number in range(10, 21))
    cluster = many(20, silent=silent)
    cluster.run(6999)
    assert cluster.winners() == []
    assert cluster.nodes["n001"].waits_for == cluster.nodes["n009"].waits_for == silent
    cluster.run(7000)

    assert cluster.winners() == ["n005"] * 9


def test_one_of_two_nodes_is_not_a_minority():
    cluster = Electorate("n1", "n2")
    cluster.silent = {"n1"}
    cluster.install(1, "n1", "n2")
    cluster.run(1000)

    assert cluster.outcome == {"n2": WonElection(1)}


def test_timeout_is_extended_while_votes_arrive():
    slow = [f"n{number:03}" for number in range(12, 21)]
    cluster = many(20, silent=slow)
    for step, name in enumerate(slow, 1):
        cluster.run(400 * step)
        assert cluster.winners() == []
        cluster.silent.remove(name)
        cluster.nodes[name].view(1, cluster.names, dict.fromkeys(cluster.names, True), 400 * step)
        cluster.perform(name)
        cluster.deliver(400 * step)

    assert cluster.winners() == ["n005"] * 20


def test_timeouts_double_until_a_join_completes_or_the_view_changes():
    election = Election(Outbox(), "n1", 1, T0, 1000)
    election.view(1, ("n1", "n2"), {"n2": True}, T0)

    def after_another_round():
        election.next_round("timeout", T0)
        return election.timeout_factor()

    assert [after_another_round() for _ in range(5)] == [2, 4, 8, 16, 16]
    election.join_completed()
    assert [after_another_round() for _ in range(2)] == [1, 2]
    election.view(2, ("n1", "n2"), {"n2": True}, T0)
    assert [election.timeout_factor(), after_another_round()] == [1, 2]
