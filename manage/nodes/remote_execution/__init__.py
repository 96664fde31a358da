"""Runs commands and inspections on nodes, and copies files to them, over the cluster connections or ssh."""
