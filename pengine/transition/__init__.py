"""The third scheduler stage: create actions, order them, and build the transition graph.

This stage reads the assigned nodes and roles. It never moves a resource to another node.
"""
