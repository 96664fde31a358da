"""Validity and reuse of join tokens."""

from __future__ import annotations

from manage.nodes.joining.invitation import TRIES, Invitation

SECRET, WRONG = b"right", b"wrong"


def test_token_admits_one_node_once() -> None:
    invitation = Invitation(SECRET, until=100)
    assert invitation.begin_attempt(SECRET, "n2", 1) == ""
    assert "n2 is currently joining" in invitation.begin_attempt(SECRET, "n3", 2)
    invitation.admit()
    invitation.end_attempt(is_member=True)
    assert "was already used by n2" in invitation.begin_attempt(SECRET, "n3", 3)
    assert invitation.ended(3) == "n2 has joined"


def test_only_the_same_node_can_resume_an_interrupted_join() -> None:
    invitation = Invitation(SECRET, until=100)
    assert invitation.begin_attempt(SECRET, "n3", 1) == ""
    invitation.end_attempt(is_member=False)  # before the cluster learned of it
    assert invitation.begin_attempt(SECRET, "n2", 1) == ""
    invitation.admit()
    invitation.end_attempt(is_member=False)
    assert "is for node n2" in invitation.begin_attempt(SECRET, "n3", 2)
    assert invitation.begin_attempt(SECRET, "n2", 2) == ""


def test_expiry_blocks_new_joins_but_not_a_join_in_progress() -> None:
    invitation = Invitation(SECRET, until=100)
    assert invitation.begin_attempt(SECRET, "n2", 99) == ""
    assert invitation.ended(101) == ""
    invitation.end_attempt(is_member=False)
    assert invitation.ended(101) == "it expired or was withdrawn"
    assert "no longer valid" in invitation.begin_attempt(SECRET, "n2", 101)


def test_wrong_guesses_revoke_the_invitation() -> None:
    invitation = Invitation(SECRET, until=100)
    for _ in range(TRIES):
        assert not invitation.ended(1)
        assert "wrong" in invitation.begin_attempt(WRONG, "n2", 1)
    assert "wrong tokens" in invitation.ended(1)
    assert "no longer valid" in invitation.begin_attempt(SECRET, "n2", 1)


def test_named_invitation_rejects_other_names() -> None:
    invitation = Invitation(SECRET, until=100, name="n2")
    assert "is for node n2, but this machine is named n3" in invitation.begin_attempt(SECRET, "n3", 1)
    assert invitation.begin_attempt(SECRET, "n2", 1) == ""


def test_revocation_is_immediate() -> None:
    invitation = Invitation(SECRET, until=100)
    invitation.withdraw()
    assert invitation.ended(1)
