"""Predicts the effects of failures by simulation. Only the live drill, a subpackage, changes the cluster.

| Module | Purpose |
|---|---|
| `failover_simulation` | runs the scheduler after a simulated node loss until the cluster is stable |
| `evidence` | collects past starts, fencing tests, link states and replication states |
| `quorum` | computes whether the surviving nodes have quorum |
| `durations` | estimates the time for failure detection, fencing and operations |
| `forecast` | combines these into one prediction per failure scenario |
| `advice` | provides the advice for scenarios with problems |
| `text` | formats the predictions |
| `regressions` | finds regressions since the last nightly drill, and their causes |
| `random_drill`, `random_messages`, `random_text` | inject random faults in a separate simulator process |
"""
