"""Stores resource parameters as secrets, outside the CIB."""
