"""Records incidents on every node: their cause, the cluster's response and the resulting downtime.

- `crmd.incidents.records`: the stored types, and merging the records of several nodes
- `crmd.incidents.input_events`: extracts observations from the controller's events and effects
- `crmd.incidents.outage_detection`: turns observations and service states into outages and incidents
- `crmd.incidents.grouping`: groups steps and outages by their cause, which `pengine.causes` traces
- `crmd.incidents.node_losses`: combines the loss of a node with its fencing
- `crmd.incidents.incident_text`: renders headlines and steps as text
- `crmd.incidents.legacy_format`: parses the steps that earlier releases recorded
- `crmd.incidents.recorder`: the core that decides when to query the scheduler process
- `crmd.incidents.operation_timings`: where each resource last started, and how long that took
- `crmd.incidents.last_drill_result`: the result of the nightly drill
- `crmd.incidents.storage`: the files on disk
- `crmd.incidents.tracker`: the I/O shell, which also sends service alerts

Incident recording never influences the cluster, and the controller never waits for it.
"""
