"""How machines become nodes of one cluster, from its first node on.

- `token`: what is typed on the new machine, and proves each side to the other
- `messages`: all that the two sides say
- `invitation`: the core of the inviting side: who may come in, for how long, and what becomes of it
- `paths`: the core of the test whether datagrams get through between two machines
- `join_checks`: what must be right between two machines, as findings with their remedies
- `links`: which address of a new node belongs to which link, and its ha.cf
- `new_cluster`: ha.cf and authkeys of a cluster that begins
- `on_corosync`: links, files and the list of nodes where that is the engine
- `machine`, `probes`, `connection`, `node_files`, `service`: what touches this machine and the network for them
- `listener`: the process that waits for a new node; `joining_node`: the new node's side
- `remote_visit`, `remote_side`, `joining_remote`, `remote_service`: the same for a machine that only runs services
- `shared_authority`: what members and such machines know each other by, alike on all members
"""
