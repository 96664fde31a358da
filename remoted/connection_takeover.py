"""The rules for taking a remote node over from an owner that is still connected (docs/design/membership.md)."""

from __future__ import annotations

from crmd.remote_messages import Claim, Rank, Standing


def prevails(claim: Claim, owner: Standing) -> bool:
    """Return whether a connecting cluster member may take over this remote node from the member that controls
    it now.
    """
    other = claim.standing
    if other.member == owner.member:
        return True
    if claim.resumes:
        return False  # a DC has since assigned the node to another member
    if owner.member in claim.members and other.view >= owner.view:
        return True  # both have the same DC, which is moving the connection
    if other.rank is owner.rank is Rank.MAJORITY:
        return other.view > owner.view
    return other.rank > owner.rank
