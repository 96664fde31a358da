"""Parsing and formatting of CIB values: scores, durations, dates, rules, patterns, versions and digests.

This package depends on neither `Document` nor an XML library.
"""
