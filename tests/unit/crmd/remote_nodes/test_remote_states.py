"""The tables of the remote-node state machine, row by row. The expected tables are those of the design document."""

import re
from itertools import product
from pathlib import Path

import pytest

from crmd.dc.remote.session import Answered, Closed, Joined, Link, LinkLost, NoAnswer, Refused, RetryStarted, Session
from crmd.dc.remote.states import (
    ALL_RESOURCES,
    BLOCKED,
    Block,
    Facts,
    History,
    Kind,
    Presence,
    State,
    classify,
    restriction,
    waits_for_lease,
)

DOCUMENT = (Path(__file__).parents[4] / "docs/design/remote-nodes.md").read_text()

JOIN = Joined("a", (1, 2), frozenset({"unprobed", "stopped"}))
LOSS = LinkLost(frozenset({"in-flight"}))
EVENTS = (JOIN, LOSS, RetryStarted(100), NoAnswer(), Refused("it belongs to b"), Answered(), Closed())
JOINED = Session().after(JOIN)
LOST = JOINED.after(LOSS)
SESSIONS = {each.link: each for each in (Session(), JOINED, *map(LOST.after, EVENTS[1:-1]))}
HISTORY = History(frozenset({"active", "stopped"}), frozenset({"active"}))

EXAMPLES = {
    State.FENCING_JOINED: Facts(session=JOINED, being_fenced=True),
    State.FENCING: Facts(session=LOST.expecting("a"), being_fenced=True),
    State.FENCED: Facts(was_fenced=True, graph_fences=True, failed_on_others=True),
    State.CONTESTED: Facts(session=JOINED.expecting("b")),
    State.JOINING: Facts(session=LOST.expecting("a"), graph_fences=True),
    State.FOREIGN_OWNER: Facts(session=SESSIONS[Link.REFUSED], graph_fences=True),
    State.STALE_FAILURE: Facts(session=JOINED, graph_fences=True, failed_on_others=True),
    State.BOOTING: Facts(
        presence=Presence.NEVER_SEEN, session=SESSIONS[Link.UNREACHABLE], graph_fences=True, is_within_initdead=True
    ),
    State.LAST_ATTEMPT: Facts(session=LOST, graph_fences=True, has_excluded_members=True),
    State.AWAITING_MEMBER: Facts(session=LOST, graph_fences=True, member_being_fenced=True),
    State.TO_FENCE: Facts(session=SESSIONS[Link.UNREACHABLE], graph_fences=True, has_excluded_members=True),
    State.MOVING: Facts(session=JOINED, graph_connects=True),
    State.ONLINE: Facts(session=JOINED, member_being_fenced=True),
    State.FIRST_CONTACT: Facts(presence=Presence.NEVER_SEEN, graph_connects=True),
    State.OFFLINE: Facts(presence=Presence.DOWN, graph_connects=True),
    State.LEASE_EXPIRING: Facts(fencing_enabled=False, graph_connects=True),
    State.NO_LEASE: Facts(fencing_enabled=False, has_lease=False),
    State.RECONNECTING: Facts(session=LOST, graph_connects=True),
    State.STRANDED: Facts(session=LOST),
    State.HOST_UNAVAILABLE: Facts(kind=Kind.BUNDLE),
}


def documented(first_heading):
    """Return a table of the design document as {row: {column: cell}}."""
    lines = re.search(rf"^\| {first_heading} \|.*?\n\n", DOCUMENT, re.MULTILINE | re.DOTALL)[0].strip().splitlines()
    headings, _, *rows = ([cell.strip(" `") for cell in line.split("|")[1:-1]] for line in lines)
    return {row[0]: dict(zip(headings, row, strict=True)) for row in rows}


@pytest.mark.parametrize("event", EVENTS, ids=lambda event: type(event).__name__)
@pytest.mark.parametrize("link", Link)
def test_link_transition(link, event):
    expected = documented("Link state")[link.name][type(event).__name__]

    after = SESSIONS[link].after(event)

    assert after.link is Link[expected] if expected else after == SESSIONS[link]
    assert (after.owner is not None) == (after.link is Link.JOINED)
    assert (after.refusal is not None) == (after.link is Link.REFUSED)
    assert (after.retry_deadline is not None) == (after.link is Link.RETRYING)


def test_the_lease_deadline_is_dropped_whenever_the_lease_may_have_been_renewed():
    waiting = Session(Link.LOST, lease_deadline=100)
    renewed = waiting.after(JOIN), waiting.after(Refused("")), waiting.expecting("b")

    assert [each.lease_deadline for each in renewed] == [None] * 3
    assert waiting.after(NoAnswer()).lease_deadline == 100


@pytest.mark.parametrize(("join_id", "stale"), [((1, 1), True), ((1, 2), True), ((1, 3), False), ((2, 1), False)])
def test_a_closed_session_still_rejects_stale_joins(join_id, stale):
    assert JOINED.after(Closed()).is_stale(join_id) == stale


@pytest.mark.parametrize("state", State)
def test_state_and_blocked_actions(state):
    letters = {row["Letter"]: Block[name] for name, row in documented("Class").items()}
    facts = EXAMPLES[state]

    assert classify(facts) is state
    assert set(restriction(state, facts, HISTORY).blocked) == {
        letters[each] for each in documented("State")[state.name]["Blocks"].split()
    }
    assert waits_for_lease(state, facts) == (state is State.LEASE_EXPIRING)


@pytest.mark.parametrize(
    ("facts", "resources"),
    [
        (EXAMPLES[State.RECONNECTING], {"active", "in-flight", "unprobed"}),
        (EXAMPLES[State.STRANDED], {"in-flight", "unprobed"}),
        (EXAMPLES[State.HOST_UNAVAILABLE], HISTORY.recorded),
        (EXAMPLES[State.FOREIGN_OWNER], ALL_RESOURCES),
        (EXAMPLES[State.STALE_FAILURE], ALL_RESOURCES),
        (Facts(graph_connects=True), ALL_RESOURCES),
        (Facts(graph_connects=True, session=SESSIONS[Link.REFUSED].after(NoAnswer())), ALL_RESOURCES),
        (Facts(graph_connects=True, in_maintenance=True), {"active"}),
        (Facts(graph_connects=True, kind=Kind.GUEST), HISTORY.recorded),
        (Facts(being_fenced=True, presence=Presence.DOWN), set()),
    ],
)
def test_resources_whose_starts_are_blocked(facts, resources):
    assert restriction(classify(facts), facts, HISTORY).resources == resources


def test_a_node_that_is_neither_joined_nor_fenced_always_blocks_its_resources():
    required = Block.OPERATIONS | Block.STARTS | Block.MIGRATION_CHECKS
    sessions = [session for link, session in SESSIONS.items() if link is not Link.JOINED]
    flags = [name for name, value in Facts()._asdict().items() if isinstance(value, bool) and name != "accepts_orders"]
    for kind, session, *values in product(Kind, sessions, *[(False, True)] * len(flags)):
        facts = Facts(kind, Presence.UP, session, **dict(zip(flags, values, strict=True)))
        blocked = BLOCKED[classify(facts)]
        assert required in blocked or (facts.graph_fences and Block.FENCING not in blocked), facts
