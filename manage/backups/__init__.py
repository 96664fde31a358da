"""Saves a cluster's configuration in one file, and restores it on new machines.

- `procedures`: the complete backup and restore
- `archive`: the backup file format
- `required_files`: the agents, alert scripts and other system files that the cluster itself needs
- `service_configuration`: the files of the resources
- `corosync_files`: Corosync's files
- `creation`: creation of a backup
- `restore_plan`: validation of a backup and its adaptation to the local machine
- `running_node_detection`: detection of nodes that are still running
- `restoring`: installation of the files and start of the node
"""
