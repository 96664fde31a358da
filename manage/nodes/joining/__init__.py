"""Creates a cluster, and adds members and remote nodes to it.

- `bootstrap`, `initial_config`, `static_cluster`: creation of a cluster
- `token`, `messages`, `connection`: the join token, protocol and TLS connection
- `invitation_control`, `invitation`, `listener`, `inviting_node_session`, `member_admission`: the inviting node's side
  of a join
- `new_node_client`: the new node's side of a join
- `repeated_join`: confirmation that a machine already belongs to the inviting cluster
- `join_checks`, `link_check`, `link_check_sockets`, `mtu_check`: preflight checks and network tests
- `interface_matching`, `corosync_join`: the new node's links, for each cluster stack
- `host_facts`, `config_file_transfer`, `node_service_control`, `node_removal`: the local machine's properties, files
  and daemons
- `machine_setup`, `setup_steps`: the checks and steps that the procedures in `manage.nodes.setup` share with others
- `firewalld`: opening and closing the cluster's ports
- `remote_node_session`, `remote_node_admission`, `remote_node_client`, `remoted_control`: the join of a remote node
- `ca_distribution`, `ca_rotation`: the certificate authority for remote nodes
"""
