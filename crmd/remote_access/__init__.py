"""Remote administration from machines outside the cluster: the TLS port, authentication and the client.

Remote nodes are a separate feature. Only their certificates are handled here, in
`crmd.remote_access.remote_node_certificates`.
"""
