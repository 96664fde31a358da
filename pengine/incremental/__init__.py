"""Optimisations that let the scheduler skip resources that are already in their desired state.

They only save time. Every transition would be the same without them.
"""
