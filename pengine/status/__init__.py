"""The first scheduler stage: determine from the status section which nodes are up and where resources are active.

It also records failures and requests fencing where necessary.
"""
