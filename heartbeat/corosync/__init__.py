"""Membership, quorum and messaging on top of Corosync. See docs/design/corosync.md."""
