"""Verify that every option has an effect, by comparing runs that differ only in that option."""
