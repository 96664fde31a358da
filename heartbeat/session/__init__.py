"""Reliable, ordered messages between the members' controllers (pure)."""
