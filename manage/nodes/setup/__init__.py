"""The procedures that create a cluster and change its set of nodes. `manage.nodes.joining` has the join protocol.

| Module | Purpose |
|---|---|
| `machine_state` | reports how far a machine is set up |
| `creation` | creates a cluster, and makes other machines join it over ssh |
| `invitations`, `join` | invite a machine on a member, and use the invitation on that machine |
| `leave`, `removal`, `remote_nodes` | remove the local node, other members and remote nodes |
| `rename` | renames the cluster |
| `firewall`, `ssh_access`, `admin_ip` | are optional stages of the setup |
"""
