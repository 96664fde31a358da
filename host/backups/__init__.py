"""Saves a cluster's configuration in one file, and restores it on new machines.

- `archive`: the backup file format
- `needs`: the system files that a configuration depends on
- `ring`: Corosync's files
- `taking`: creation of a backup
- `fitting`: validation of a backup and its adaptation to the local machine
- `survivors`: detection of nodes that are still running
- `restoring`: installation of the files and start of the node
"""
