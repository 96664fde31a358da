"""What is done to resources and nodes: moved, restarted, traced, removed, waited for.

Functions take a backend, or a working copy that they change, and plain arguments; they return what they did. What goes
on meanwhile is told by values to a function that the caller gives. They write to the cluster and to files of its nodes.
"""
