"""The upgrade check: what the installed version would stop, move or reject in the running cluster.

| Module | Runs on | Purpose |
|---|---|---|
| `on_nodes` | the caller | runs each node's installed version, and merges the findings |
| `local_check` | each node | checks the node's next start, and runs the scheduler and the other modules |
| `agents` | each node | tries the built-in agents on the configured resources |
| `default_monitors` | each node | tries the monitors that the installed version would add |
| `supported_releases` | each member | finds the machines that must be upgraded to 1.2 first |
"""
