"""Clients on machines that are no nodes: the port, TLS, users and passwords, and the way from there to a cluster.

Remote nodes, which run resources, are something else: only their certificates are here, in `machines`.
"""
