"""Wizards that generate a cluster configuration from a few parameters.

Each file in `data/` defines one wizard: its parameters, the commands that prepare the nodes, and a template of crm
lines. A wizard changes only the working copy that it is given.
"""
