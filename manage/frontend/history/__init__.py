"""Cluster history built from each node's logs, scheduler inputs and archived configurations.

Results are plain values that consoles exchange with each other. This package does not use HTTP. Unavailable data is
always reported as `Missing`, never silently omitted.
"""
