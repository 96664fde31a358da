"""Internal support code for the built-in resource agents: networking, mounts, NFS, web servers and subprocesses.

These modules may change between releases. The public toolkit for writing agents is described in `ocf`.
"""
