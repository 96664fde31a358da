"""Choosing the CIB when members join: the newest wins, and a CIB with a status section breaks ties."""

import pytest

from cib.replication.version_history import HistoryPoint, Stamp, start
from cib.values.version import CibVersion
from crmd.dc.join import JoinMember, JoinPhase
from crmd.dc.newest_cib_selection import chosen_member
from crmd.peer_messages import JoinRequest, Term
from heartbeat.messages import Member
from ipc.time_units import Milliseconds


def member(name: str, epoch: int, stamp: int, *, cold: bool = False, updates: int = 0, digest: str = "") -> JoinMember:
    version = CibVersion(0, epoch, updates)
    point = start(version, digest or f"d{epoch}")
    point = HistoryPoint(version, point.digest, Stamp(1, stamp), point.confirmed, point.recent)
    request = JoinRequest(Term(1, 9, "n1"), 1, point, None, (), (), None, stopping=False, cold=cold)
    return JoinMember(Member(name, 1), JoinPhase.REQUESTED, Milliseconds(0), request)


def test_newest_cib_wins_on_any_node() -> None:
    assert chosen_member([member("n1", 4, 1), member("n2", 5, 2, cold=True)], "n1").member.name == "n2"


def test_local_cib_wins_a_tie() -> None:
    assert chosen_member([member("n1", 5, 1), member("n2", 5, 1)], "n2").member.name == "n2"


@pytest.mark.parametrize("stamp", [1, 2])
def test_running_controller_wins_among_identical_configurations(stamp: int) -> None:
    """A DC that died before it had begun left its stamp on disk, and a document of the same version without status."""
    cold, running = member("n1", 5, stamp, cold=True), member("n3", 5, 1)
    assert chosen_member([cold, running], "n1").member.name == "n3"


def test_different_configurations_with_equal_versions_are_distinguished() -> None:
    cold, running = member("n1", 5, 2, cold=True, digest="x"), member("n3", 5, 1, digest="y")
    assert chosen_member([cold, running], "n1").member.name == "n1"


def test_newest_status_wins_among_identical_configurations() -> None:
    members = [member("n1", 5, 2, cold=True), member("n2", 5, 1, updates=7), member("n3", 5, 1, updates=9)]
    assert chosen_member(members, "n1").member.name == "n3"
