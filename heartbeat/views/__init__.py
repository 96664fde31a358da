"""Membership (pure): who is heard, which view is wanted, and how nodes agree on it."""
