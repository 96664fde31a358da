"""Compatibility package for a released import path. The implementation is in `host.joining`."""
