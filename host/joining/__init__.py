"""Creates a cluster, and adds members and remote nodes to it.

- `first_start`, `new_cluster`: creation of a cluster
- `token`, `messages`, `connection`: the join token, protocol and TLS connection
- `inviting`, `invitation`, `listener`, `visit`, `cluster_side`: the inviting node's side of a join
- `joining_node`: the new node's side of a join
- `join_checks`, `paths`, `probes`, `whole_packets`: preflight checks and network tests
- `links`, `on_corosync`: the new node's links, for each cluster stack
- `machine`, `node_files`, `service`, `node_removal`: the local machine's properties, files and daemons
- `membership_lock`: serialisation of joins and other membership changes
- `remote_visit`, `remote_side`, `joining_remote`, `remote_service`: the join of a remote node
- `shared_authority`, `authority_rotation`: the certificate authority for remote nodes
"""
