"""The resources of a cluster.

- `operations`: move, restart, cleanup and the other commands
- `agents`: agent metadata, and running agents outside the cluster
- `secrets`: parameters that are stored outside the CIB
- `service_files`: the files and data of a service
- `replication`: the replication state of PostgreSQL, Redis and DRBD
"""
