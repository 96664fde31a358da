"""Migrates from other cluster software.

`pacemaker_and_heartbeat` takes over a running cluster, one node at a time.

`keepalived` and `cman` convert configuration files. Each has a `propose(sources, copy)` function that returns the
objects, node files and preview notes without changing anything. The format is detected from the file content, and the
proposal is applied in a separate step.
"""
