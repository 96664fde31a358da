"""Runs commands and inspections on nodes, over the cluster connections or ssh."""
