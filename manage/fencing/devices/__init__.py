"""Detects, sets up, tests and uses fence devices."""
