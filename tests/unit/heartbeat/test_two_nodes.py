"""The outcome of every single link failure and crash in a two-node cluster, for each tiebreaker."""

from pathlib import Path
from random import Random

import pytest

from heartbeat.events import ControllerSaid
from heartbeat.messages import KnownDown
from heartbeat.packets import WITHOUT_ARBITER
from heartbeat.tiebreak.quorum_inputs import Tiebreakers
from tests.unit.heartbeat.pair import ARBITER, NODES, ROUTER, TIES, Pair, outcome, ways

PAGE = Path(__file__).parents[3] / "docs" / "user" / "quorum.md"

ROWS = {
    "n1 loses power or hangs": ("n1",),
    "n1 loses all connectivity": ("n1-",),
    "packets from n1 to n2 are dropped": ("n1>n2",),
    "only the path between the nodes fails": ("n1-n2",),
    "the ping address is unreachable": ("n1-router",),
    "the arbiter is unreachable": ("n1-arbiter",),
    "the ping address is down, then n1 loses power": (ROUTER, "n1"),
    "the arbiter is down, then n1 loses power": (ARBITER, "n1"),
    "the arbiter is down, then the path between the nodes fails": (ARBITER, "n1-n2"),
}
"""The simulated faults for each row of the manual's table."""

OUTCOMES = {"n1": "n1 continues", "n2": "n2 continues", "both, apart": "split brain", "both, together": "no change"}


def table() -> list[str]:
    """Return the table that the manual must contain."""
    lines = ["| Failure | No tiebreaker | Ping address | Arbiter |", "|---|---|---|---|"]
    for text, strikes in ROWS.items():
        lines.append("| " + " | ".join((text, *(OUTCOMES[outcome(ties, *strikes)] for ties in TIES.values()))) + " |")
    return lines


def test_table_in_the_manual_matches_the_simulation() -> None:
    expected = "\n".join(table())
    assert expected in PAGE.read_text(encoding="utf-8"), f"{PAGE.name} needs this table:\n{expected}"


CRASHES = (*NODES, ARBITER, ROUTER)
ISOLATIONS = ("n1-", "n2-")


@pytest.mark.parametrize("fencing", [False, True])
@pytest.mark.parametrize("strike", [*CRASHES, *ISOLATIONS, *ways(*NODES, ARBITER, ROUTER)])
def test_with_an_arbiter_exactly_one_side_serves_after_every_single_fault(strike: str, fencing: bool) -> None:
    for seed in range(3):
        pair = Pair(TIES["arbiter"], seed, fencing=fencing)
        pair.together()
        pair.strike(strike)
        pair.run(2000)  # until both have noticed
        for _ in range(40):
            apart = pair.view("n1") != pair.view("n2")
            assert len(pair.serving()) == (1 if apart else 2), pair.trace[-20:]
            pair.run(400)


@pytest.mark.parametrize("strike", [*CRASHES, *ISOLATIONS, *ways(*NODES, ROUTER)])
def test_with_a_ping_address_only_a_partition_between_the_nodes_causes_split_brain(strike: str) -> None:
    said = outcome(TIES["ping"], strike)
    assert said != "nobody"
    assert (said == "both, apart") == (strike == "n1-n2")


def test_router_restart_stops_no_node_even_if_a_peer_dies_meanwhile() -> None:
    pair = Pair(TIES["ping"])
    pair.together()
    pair.strike(ROUTER)
    pair.run(5000)
    assert pair.serving() == list(NODES)
    pair.strike("n1")
    pair.run(5000)
    assert pair.serving() == ["n2"]
    pair.router_is_up = True
    pair.run(5000)
    pair.router_is_up = False
    pair.run(30_000)
    assert pair.serving() == ["n2"], "it has been found that this node may go on"


def test_isolated_node_resumes_service_after_rejoining() -> None:
    for ties in (TIES["ping"], TIES["arbiter"]):
        pair = Pair(ties)
        pair.together()
        pair.strike("n1-")
        pair.run(30_000)
        assert pair.serving() == ["n2"]
        pair.heal()
        pair.run(4000)
        assert pair.serving() == list(NODES)
        assert pair.in_one_view()


def test_loser_that_restarts_alone_runs_no_resources() -> None:
    """Its reset has not mended the network: without the vote it would have the winner fenced, and so on."""
    pair = Pair(TIES["arbiter"], fencing=True)
    pair.together()
    pair.strike("n1-n2")
    pair.run(5000)
    (winner,) = pair.serving()
    loser = next(name for name in NODES if name != winner)
    for _ in range(3):
        pair.crash(loser)
        pair.run(2000)
        pair.boot(loser)
        pair.run(20_000)
        assert pair.serving() == [winner]


def test_node_reset_during_split_brain_does_not_fence_the_winner() -> None:
    pair = Pair(TIES["neither"], fencing=True)
    pair.together()
    pair.strike("n1-n2")
    pair.run(2000)
    assert pair.serving() == list(NODES), "each has the other one fenced now"
    pair.crash("n1")
    pair.give("n2", ControllerSaid(KnownDown("n1", 1)))
    pair.boot("n1")
    pair.run(30_000)
    assert pair.serving() == ["n2"]
    pair.crash("n2")
    pair.boot("n2")
    pair.run(10_000)
    assert pair.serving() == ["n2"], "it knew that the other one was off: a power cut does not keep it from serving"
    pair.heal()
    pair.run(5000)
    assert pair.serving() == list(NODES)


def histories(seed: int) -> Pair:
    """Random faults, with an arbiter that fails as well."""
    random = Random(seed)
    pair = Pair(Tiebreakers(arbiter=ARBITER, wait_for_all=random.random() < 0.3), seed, fencing=False)
    pair.together()
    cuts = ("n1>n2", "n2>n1", "n1-n2", "n1-", "n2-", ARBITER, "n1-arbiter", "n2-arbiter", "arbiter>n1", "n2>arbiter")
    for _ in range(20):
        name = random.choice(NODES)
        match random.randrange(9):
            case 0:
                pair.crash(name)
            case 1 | 2:
                pair.boot()
            case 3:
                pair.pause(name)
            case 4:
                pair.wake("n1")
                pair.wake("n2")
            case 5 | 6:
                pair.strike(random.choice(cuts))
            case 7:
                pair.network.cuts.clear()
                pair.network.loss = random.choice((0.0, 0.1))
            case 8:
                pair.start_arbiter()
        for _ in range(random.choice((1, 8, 20, 50))):
            pair.run(50)
            check(pair)
    return pair


def check(pair: Pair) -> None:
    """Never both apart, unless both had said that they do without the arbiter, which was away."""
    if pair.view("n1") == pair.view("n2") or len(pair.serving()) < 2:
        return
    if any(len(pair.members(name)) > 1 for name in NODES):
        return  # one of them has not noticed yet that it lost the other
    nodes = [host.node for host in pair.hosts.values() if host.node is not None]
    stances = [node.arbiter_stance for node in nodes]
    assert stances == [WITHOUT_ARBITER, WITHOUT_ARBITER], "\n".join(pair.trace[-40:])


@pytest.mark.parametrize("seeds", [range(start, start + 10) for start in range(0, 40, 10)])
def test_arbiter_prevents_split_brain_under_random_faults(seeds: range) -> None:
    for seed in seeds:
        pair = histories(seed)
        pair.heal()
        pair.start_arbiter()
        pair.run(6000)
        assert pair.serving() == list(NODES), "\n".join(pair.trace[-40:])


def test_arbiter_is_ignored_if_the_peer_does_not_use_it() -> None:
    """As in a cluster of two versions: the other one will never ask."""
    pair = Pair(TIES["arbiter"])
    pair.boot("n1")
    pair.ties = TIES["neither"]
    pair.boot("n2")
    pair.run(12_000)
    assert any("has no effect because n2 does not use it" in line for line in pair.trace)
    pair.crash("n2")
    pair.run(1500)
    assert pair.serving() == ["n1"]
