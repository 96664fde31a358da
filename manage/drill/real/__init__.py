"""Live drills, which put one node in standby, stop it or reset it, and then restore it.

| Module | Purpose |
|---|---|
| `readiness` | predicts the outcome and runs the preflight checks |
| `clients` | probes the services as a client would |
| `machine` | stops and starts the cluster software on the node |
| `course` | sequences the steps and records problems (a core) |
| `replication_watch` | checks that the replicas resynchronise and that the new primary has the data |
| `report` | compares the prediction with the result |
| `conduct` | is the I/O shell around `course` |

`crmd.drill_mark` records the changes to roll back. If the command dies, `crmd.dc.drill_watch` rolls them back.
"""
