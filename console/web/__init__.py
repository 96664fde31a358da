"""The console's HTTP layer: authentication, routes, templates and the event stream.

GET requests never change the cluster.
"""
