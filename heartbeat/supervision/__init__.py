"""Start, restart and stop the node's executor and controller, independently of the cluster stack.

`supervisor` is the pure core, `events` defines its events and effects, and `child_processes` manages the processes.
"""
