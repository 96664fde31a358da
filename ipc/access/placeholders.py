"""The texts that stand for a secret. This module has no imports, so that short commands can use it."""

MASK = "******"
"""Replaces a secret in output."""
MARK = "lrm://"
"""Replaces a secret in the CIB if its value is stored in a file on each node."""
