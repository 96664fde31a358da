"""Compatibility tests for wire and storage formats."""
