"""Controls who may administer the cluster, and from where.

- `acl_roles`, `acl_view`: the predefined roles, and a user's permissions in the CIB
- `remote_users`: the remote administration port, and the users' certificates and API tokens
- `web_console`: the console's service and certificate
- `certificates`, `remote_node_certificates`: TLS certificates, and the certificate authority for remote nodes
"""
