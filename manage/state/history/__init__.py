"""Reconstructs the cluster's history from the logs and saved scheduler inputs of this node or of a report.

This package writes nothing except the temporary directories into which it unpacks reports.
"""
