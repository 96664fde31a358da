"""Predicts the effects of failures by simulation. Only the subpackage `live` and `fencing_reset` change the cluster.

| Module | Purpose |
|---|---|
| `failover_simulation` | runs the scheduler after a simulated node loss until the cluster is stable |
| `forecast_inputs` | collects past starts, fencing tests, link states and replication states |
| `quorum` | computes whether the surviving nodes have quorum |
| `recovery_time_estimates` | estimates the time for failure detection, fencing and operations |
| `failover_forecast` | combines these into one prediction per failure scenario |
| `fencing_reset` | resets a node for `fence-test --reset`, if the prediction allows it |
| `remediation_advice` | provides the advice for scenarios with problems |
| `forecast_output` | formats the predictions |
| `forecast_regressions` | finds regressions since the last nightly drill, and their causes |
| `random_drill`, `random_messages`, `random_drill_output` | inject random faults in a separate simulator process |
"""
