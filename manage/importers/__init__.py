"""Convert keepalived and cman configurations to a cluster configuration.

Each subpackage has a `propose(sources, copy)` function that returns the objects, node files and preview notes without
changing anything. The format is detected from the file content, and the proposal is applied in a separate step.
"""
