"""The cluster stack, which provides membership and messaging.

- `native`, `corosync`: the settings and tools of each stack
- `procedures`: changes to the stack of a running cluster
"""
