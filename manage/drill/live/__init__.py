"""Live drills, which put one node in standby, stop it or reset it, and then restore it.

| Module | Purpose |
|---|---|
| `preflight` | predicts the outcome and runs the preflight checks |
| `admission` | refuses a drill that failed those checks, or whose prediction has changed |
| `client_probes` | probes the services as a client would |
| `node_control` | stops and starts the cluster software on the node |
| `state_machine` | sequences the steps and records problems (a core) |
| `replication_watch` | checks that the replicas resynchronise and that the new primary has the data |
| `report` | compares the prediction with the result |
| `runner` | is the I/O shell around `state_machine` |

`crmd.running_drill_record` records the changes to roll back. If the command dies, `crmd.dc.abandoned_drills` rolls them
back.
"""
