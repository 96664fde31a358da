"""The procedures that change the cluster stack of a running cluster, or build on Corosync.

| Module | Purpose |
|---|---|
| `engine_change` | switches between the native stack and Corosync |
| `cluster_stack_switch`, `stack_config_conversion` | are the steps of that switch on one node |
| `conf_editing` | checks and writes the local corosync.conf, and reloads it |
| `links` | changes Corosync's links and addresses |
| `qdevice_setup` | adds and removes the quorum device, on one node with `single_node_restart` |
| `failure_detection` | sets the deadtime or the token timeout |
| `key_rotation` | replaces the cluster's keys |
| `cluster_filesystem` | creates a GFS2 or OCFS2 filesystem |
"""
