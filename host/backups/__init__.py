"""All that a cluster needs to come back on fresh machines, in one file.

- `archive`: what a backup holds, and its bytes
- `needs`: which files of a machine a configuration relies on
- `ring`: Corosync's files, where it is the engine
- `taking`: making a backup on a node
- `fitting`: the files with which one machine becomes a node again, and what speaks against that
- `survivors`: which nodes of the cluster still run
- `restoring`: putting the files in place and starting the node
"""
