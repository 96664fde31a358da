"""A lost node is exempt from fencing only if no DC can have started a resource on it."""

import pytest
from msgspec.structs import replace

from cib.replication.version_history import start
from cib.values.version import CibVersion
from crmd.dc.join import JoinMember, JoinPhase
from crmd.dc.node_quarantine import lost_idle_nodes
from crmd.peer_messages import NO_TERM, JoinRequest, Term
from crmd.recorded.cib_view import NodeRow
from heartbeat.messages import Member
from ipc.time_units import Milliseconds

LAST = Term(4, 1, "n1")
"""In it n1 was DC and held n3 back."""
HELD = NodeRow("n3", 0, 1, expected_member=False, pending=True)
MEMBER = NodeRow("n2", 1, 1, expected_member=True, pending=False)
DOWN = NodeRow("n2", 0, 0, expected_member=False, pending=False)
LOST = NodeRow("n2", 0, 0, expected_member=True, pending=False)


def here(name: str, served: Term = LAST, phase: JoinPhase = JoinPhase.CONFIRMED) -> JoinMember:
    point = start(CibVersion(0, 1, 0), "")
    request = JoinRequest(Term(5, 1, "n1"), 1, point, None, (), (), None, stopping=False, cold=False, served=served)
    return JoinMember(Member(name, 1), phase, Milliseconds(0), request)


def test_lost_node_that_was_never_admitted_is_exempt() -> None:
    rows = {"n1": MEMBER, "n2": MEMBER, "n3": HELD}
    assert lost_idle_nodes((here("n1"), here("n2")), rows, tuple(rows), {}) == ("n3",)
    assert lost_idle_nodes((here("n1"),), {**rows, "n2": DOWN}, tuple(rows), {}) == ("n3",)
    assert lost_idle_nodes((here("n1"),), rows, tuple(rows), {"n2": 1}) == ("n3",), "n2 said goodbye"


def test_node_that_could_run_resources_is_not_exempt() -> None:
    rows = {"n1": MEMBER, "n2": MEMBER, "n3": MEMBER}
    assert lost_idle_nodes((here("n1"), here("n2")), rows, tuple(rows), {}) == ()
    waits = replace(MEMBER, pending=True)
    assert lost_idle_nodes((here("n1"), here("n2")), {**rows, "n3": waits}, tuple(rows), {}) == (), (
        "it runs what it had"
    )


@pytest.mark.parametrize("other", [MEMBER, LOST, None])
def test_no_exemption_while_another_possible_dc_is_unreachable(other: NodeRow | None) -> None:
    rows = {"n1": MEMBER, "n3": HELD} | ({"n2": other} if other else {})
    assert lost_idle_nodes((here("n1"),), rows, ("n1", "n2", "n3"), {}) == ()


def test_no_exemption_after_a_member_followed_another_dc() -> None:
    rows = {"n1": MEMBER, "n2": MEMBER, "n3": HELD}
    assert lost_idle_nodes((here("n1"), here("n2", Term(5, 1, "n2"))), rows, tuple(rows), {}) == ()
    assert lost_idle_nodes((here("n1"), here("n2", NO_TERM)), rows, tuple(rows), {}) == (), (
        "a new controller, or an old release"
    )
    assert lost_idle_nodes((here("n1"), here("n2", phase=JoinPhase.GONE)), rows, tuple(rows), {}) == ()


def test_two_partitioned_nodes_do_not_exempt_each_other() -> None:
    """Both were held back: n1 as DC, with nothing to run. Both would start everything."""
    rows = {"n1": HELD, "n3": HELD}
    assert lost_idle_nodes((here("n1"),), rows, tuple(rows), {}) == ("n3",)
    assert lost_idle_nodes((here("n3"),), rows, tuple(rows), {}) == ()
