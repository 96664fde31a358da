"""Administrative operations on resources and nodes, such as move, restart, cleanup and fencing.

Functions take a backend or a working copy, and report progress through a callback. They can change both the CIB and
files on the nodes.
"""
