"""Utilities shared by all of `manage`: errors, remedies, option and duration parsing, and file access.

This package has no knowledge of clusters.
"""
