"""Typed views of a CIB's content and of its changes, so that callers need not handle XML."""
