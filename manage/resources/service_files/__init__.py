"""The files of a service: which they are, how they differ between nodes, and how they are copied.

| Module | Runs on | Purpose |
|---|---|---|
| `items` | | the types that the nodes and the caller exchange |
| `path_rules` | each node | which paths belong to the system, or rightly differ by node |
| `data_directories` | the active node | which paths hold data, and whether a failover leaves it behind |
| `packages` | each node | queries dpkg or rpm |
| `sources` | the active node | finds the paths that a primitive's unit and parameters name |
| `listing` | the active node | turns these paths into a list of files, packages and other items |
| `examination` | each node | reports the state of each item, without its content |
| `machine_facts`, `baselines` | each node | describe the whole machine, and remember it while a service runs |
| `new_units` | the first node | describes the units for the `service` wizard |
| `collection` | the caller | asks the nodes for these states |
| `differences`, `machine_differences` | the caller | compare the items and the machines of two nodes |
| `setups` | the caller | combines both comparisons with the history and the accepted differences |
| `comparison` | the caller | lists and compares the files of one resource |
| `live_data` | the caller | finds the data in use that `crm cluster copy` would overwrite |
| `copying` | the caller | copies the files that differ |
"""
