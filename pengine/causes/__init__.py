"""Find the change that made the scheduler stop a resource or fence a node.

- `pengine.causes.incident_events`: the typed events that incidents consist of.
- `pengine.causes.scheduler_input_history`: the scheduler's recent inputs.
- `pengine.causes.scheduler_input_diff`: the differences between two inputs, and how to undo each.
- `pengine.causes.root_cause_tracing`: reruns the scheduler with and without each change.
- `pengine.causes.operation_results`: the operation results that affect services.

This package has no influence on scheduling. See docs/design/incidents.md.
"""
