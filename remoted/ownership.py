"""Who may be the owner of a remote machine, while it has one that is heard (docs/design/membership.md)."""

from __future__ import annotations

from crmd.remote_messages import Claim, Rank, Standing


def prevails(claim: Claim, owner: Standing) -> bool:
    """Whether a claim takes the machine from an owner that is heard."""
    other = claim.standing
    if other.member == owner.member:
        return True
    if claim.resumes:
        return False  # some DC has given the machine away since
    if owner.member in claim.members and other.view >= owner.view:
        return True  # they have one DC, which moves the connection
    if other.rank is owner.rank is Rank.MAJORITY:
        return other.view > owner.view
    return other.rank > owner.rank
