"""Explain the result of a scheduler run as typed values, for tools to display.

This package never changes the result.
"""
