"""The local executor, which runs resource agents and recurring monitors, and keeps doing so while crmd is down.

`lrmd.messages` defines its protocol, and `lrmd.client` is the client library.

- The sans-I/O core is `lrmd.executor`, with the events and effects in `lrmd.events`. It uses
  `lrmd.stale_request_filter` (stale requests), `lrmd.resource_registry` (resource state), `lrmd.operation_queue`,
  `lrmd.agent_timeouts` (timeouts), `lrmd.recurring_operations`, `lrmd.start_parameters` (start parameters),
  `lrmd.immediate_monitors`, `lrmd.operation_results` and `lrmd.emergency_resource_stop` (stopping without a DC).
- The I/O shell is `lrmd.daemon`, with `lrmd.client_connections` and `lrmd.supervisor_link` for sockets and
  `lrmd.saved_state_files` for files. `lrmd.agent_processes` starts agents through a separate process,
  `lrmd.agent_worker`. `lrmd.target_watcher` waits for the exit of services and the removal of addresses.
- `lrmd.agent_finder` finds agents through the resource classes in `lrmd.classes`. `lrmd.systemd` controls units, and
  `lrmd.containers` runs agents in bundles.
"""
