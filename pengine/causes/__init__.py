"""Find the change that made the scheduler stop a resource or fence a node.

- `pengine.causes.incident_events`: the typed events that incidents consist of.
- `pengine.causes.input_history`: the scheduler's recent inputs.
- `pengine.causes.input_changes`: the differences between two inputs, and how to undo each.
- `pengine.causes.tracing`: reruns the scheduler with and without each change.
- `pengine.causes.operation_results`: the operation results that affect services.

This package has no influence on scheduling. See docs/design/incidents.md.
"""
