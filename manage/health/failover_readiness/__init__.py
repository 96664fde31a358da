"""Failover readiness: which nodes could take over each service now, and why the others could not.

| Module | Runs on | Purpose |
|---|---|---|
| `node_facts` | | the types that a node reports |
| `dependencies` | both | the resources that start before a resource, or must run with it |
| `local_checks` | each node | selects the read-only checks for each resource |
| `requirements`, `units`, `servers`, `listeners` | each node | check files, systemd units, servers and ports |
| `comparison` | the caller | compares the facts of a passive node with those of the active node |
| `placement` | the caller | reads bans, fail counts and promotion scores from the scheduler |
| `fencing` | the caller | checks that the survivors can fence, and that each device controls the right machine |
| `readiness` | the caller | combines these with the drill's prediction into one result per service |
| `findings` | the caller | turns the results into health findings |
"""
