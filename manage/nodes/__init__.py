"""The machines of a cluster.

- `setup`: creating a cluster, and adding and removing nodes
- `joining`: the join protocol, and the steps that it performs on each machine
- `restarting`, `rolling_restart`: starting, stopping and restarting the cluster software
- `remote_execution`, `file_transfer`: running commands on nodes, and copying files to them
- `attributes_and_standby`, `voting_nodes`: the nodes' entries in the CIB
"""
