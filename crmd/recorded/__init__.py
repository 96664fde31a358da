"""Typed access to the state that the controller reads from and writes to the CIB."""
