"""Checks that run before members are restarted."""
