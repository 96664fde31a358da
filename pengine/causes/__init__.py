"""Finds the change that made the scheduler stop a resource or fence a node.

    occurrence  the typed values that incidents are made of
    timeline    the recent inputs of the scheduler
    changes     the differences between two inputs, and how to undo each
    tracing     runs the scheduler with and without each change
    results     the operation results that affect services

Nothing here influences a decision. See docs/design/incidents.md.
"""
